using System;
using System.Linq;
using Axis.Client;

/// <summary>Arguments: a server and proxy options.</summary>
public static class ThroughProxy
{
    public static void Main(string[] words)
    {
        foreach (var proxy in words.Skip(1))
        {
            try
            {
                using (var client = new AxisClient(words[0], "axt_x", "memory", proxy) { Patience = TimeSpan.Zero })
                {
                    client.OfficesAsync().GetAwaiter().GetResult();
                }
                Console.WriteLine("ok");
            }
            catch (AxisException error)
            {
                Console.WriteLine(error.Message);
            }
        }
    }
}
