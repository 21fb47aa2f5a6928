using System.IO;
using Axis.Client;

/// <summary>Replaces each XML file with its canonical form, and writes that of its root's first child beside it.</summary>
public static class Canonicalize
{
    public static void Main(string[] files)
    {
        foreach (var file in files)
        {
            var document = Envelope.Parse(File.ReadAllBytes(file));
            File.WriteAllBytes(file, Envelope.Write(document));
            File.WriteAllBytes(file + ".child", Canonical.Write((System.Xml.XmlElement)document.DocumentElement.SelectSingleNode("*")));
        }
    }
}
