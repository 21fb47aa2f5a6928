using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Xml;

namespace Axis.Client
{
    /// <summary>Writes Exclusive XML Canonicalization 1.0, without comments and without inclusive prefixes.</summary>
    /// <remarks>
    /// .NET has this transform only in a separate package, which a project could not restore offline.
    /// The input has no DTD and no processing instructions, because <see cref="Envelope.Parse"/> admits none.
    /// </remarks>
    internal static class Canonical
    {
        private const string Xmlns = "http://www.w3.org/2000/xmlns/";

        /// <summary>Returns an element and its descendants in UTF-8.</summary>
        internal static byte[] Write(XmlElement element)
        {
            var output = new StringBuilder();
            var implied = new Dictionary<string, string> { [""] = "", ["xml"] = "http://www.w3.org/XML/1998/namespace" };
            Append(output, element, implied);
            return Encoding.UTF8.GetBytes(output.ToString());
        }

        /// <summary>Appends an element. <paramref name="declared"/> has the prefixes that the output already binds.</summary>
        private static void Append(StringBuilder output, XmlElement element, Dictionary<string, string> declared)
        {
            var attributes = element.Attributes.Cast<XmlNode>().Where(each => each.NamespaceURI != Xmlns)
                .OrderBy(each => each.NamespaceURI, StringComparer.Ordinal).ThenBy(each => each.LocalName, StringComparer.Ordinal).ToList();
            var names = attributes.Where(each => each.Prefix != "").Concat(new XmlNode[] { element });
            output.Append('<').Append(element.Name);
            foreach (var name in names.OrderBy(each => each.Prefix, StringComparer.Ordinal))
            {
                if (!declared.TryGetValue(name.Prefix, out var uri) || uri != name.NamespaceURI)
                {
                    declared = new Dictionary<string, string>(declared) { [name.Prefix] = name.NamespaceURI };
                    AppendAttribute(output, name.Prefix == "" ? "xmlns" : "xmlns:" + name.Prefix, name.NamespaceURI);
                }
            }
            attributes.ForEach(each => AppendAttribute(output, each.Name, each.Value));
            output.Append('>');
            foreach (XmlNode child in element.ChildNodes)
            {
                if (child is XmlElement inner)
                {
                    Append(output, inner, declared);
                }
                else if (child is XmlCharacterData && !(child is XmlComment))
                {
                    output.Append(Escape(child.Value).Replace(">", "&gt;"));
                }
            }
            output.Append("</").Append(element.Name).Append('>');
        }

        private static void AppendAttribute(StringBuilder output, string name, string value) =>
            output.Append(' ').Append(name).Append("=\"")
                .Append(Escape(value).Replace("\"", "&quot;").Replace("\t", "&#x9;").Replace("\n", "&#xA;")).Append('"');

        private static string Escape(string text) => text.Replace("&", "&amp;").Replace("<", "&lt;").Replace("\r", "&#xD;");
    }
}
