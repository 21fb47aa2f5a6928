using System;
using System.Collections;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Runtime.Serialization;
using System.Runtime.Serialization.Json;
using System.Text.RegularExpressions;

namespace Axis.Client
{
    /// <summary>Reads and writes JSON with what every .NET has.</summary>
    internal static class Json
    {
        /// <summary>Returns the value, or null where the bytes are no JSON of this kind.</summary>
        internal static T Read<T>(byte[] json) where T : class
        {
            try
            {
                return (T)new DataContractJsonSerializer(typeof(T)).ReadObject(new MemoryStream(json));
            }
            catch (SerializationException)
            {
                return null;
            }
        }

        /// <summary>Returns the JSON for dictionaries, lists, whole numbers, booleans and null. Other values become strings.</summary>
        internal static string Format(object value)
        {
            if (value == null || value is bool || value is int || value is long)
            {
                return value == null ? "null" : Convert.ToString(value, CultureInfo.InvariantCulture).ToLowerInvariant();
            }
            if (value is IDictionary map)
            {
                return "{" + string.Join(",", map.Keys.Cast<object>().Select(key => Format(key) + ":" + Format(map[key]))) + "}";
            }
            if (value is IEnumerable list && !(value is string))
            {
                return "[" + string.Join(",", list.Cast<object>().Select(Format)) + "]";
            }
            var text = (value as DateTime?)?.ToString("yyyy-MM-dd", CultureInfo.InvariantCulture) ?? value.ToString();
            return "\"" + Regex.Replace(text, @"[""\\\x00-\x1f]", found => "\\u" + ((int)found.Value[0]).ToString("x4")) + "\"";
        }

        internal static byte[] Write<T>(T value)
        {
            var json = new MemoryStream();
            new DataContractJsonSerializer(typeof(T)).WriteObject(json, value);
            return json.ToArray();
        }
    }
}
