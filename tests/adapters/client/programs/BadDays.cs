using System;
using System.IO;
using System.Linq;
using System.Text;
using System.Threading.Tasks;
using Axis.Client;

/// <summary>What the client does when something goes wrong; prints a line for each case.</summary>
public static class BadDays
{
    public static void Main(string[] args)
    {
        FirstDocument.Main();
        AllCalls.Main();
        RunAsync(args[0], args[1], args[2]).GetAwaiter().GetResult();
    }

    private static async Task RunAsync(string url, string busy, string nobody)
    {
        var files = "var/practice";
        var memory = $"{files}/memory";
        var token = File.ReadAllText($"{files}/token.txt");
        var sender = Signer.Load($"{files}/sender.pem", $"{files}/sender.key");
        var client = new AxisClient(url, token, memory) { Language = "vi" };

        var signed = sender.Sign(File.ReadAllBytes($"{files}/third.edxml"));
        await Code(() => new AxisClient(nobody, token, memory) { Patience = TimeSpan.Zero }.SubmitAsync(signed));
        var resumed = (await client.ResumeAsync()).First();
        await client.RecallAsync(resumed, "Gửi nhầm", sender);
        await client.RepairAsync(signed);
        Console.WriteLine($"resumed {await client.VerdictAsync((await client.VerdictAsync(resumed)).PackageId)}");

        await Code(() => client.SubmitAsync(sender.Sign(File.ReadAllBytes($"{files}/wrong.edxml"))));
        await Code(() => new AxisClient(url, "axt_wrong", memory).SearchAsync("x"));
        await Code(() => new AxisClient(busy, token, memory).SearchAsync("x"));
        await Code(() => Task.FromResult(sender.Sign(Encoding.UTF8.GetBytes("<edXML>"))));
        var form = new Form("P", "Q") { ["number"] = "Số: 9/CV", ["subject"] = "a", ["signer"] = "b" };
        await Code(() => client.ComposeAsync(form, new string[0], sender));
        await Code(() => Task.FromResult(new AxisClient("http://truc.example.vn", token, memory)));
        try
        {
            await new AxisClient(busy, token, memory).SubmitAsync(Encoding.UTF8.GetBytes("too large"));
        }
        catch (AxisException refusal) // such a package is not kept
        {
            Console.WriteLine($"refused: {refusal.Code}");
        }
        var recovery = await client.RecoveryAsync((await client.ReceiptsAsync(resumed))[0].Proof);
        await client.ReportRepairAsync(recovery.Gaps[0].Log, new[] { "9/\"CV\"" });
        var isRepaired = !recovery.IsStopped && !recovery.Gaps[0].IsRepaired && (await client.RecoveryAsync()).Gaps[0].IsRepaired;
        Console.WriteLine($"gap {recovery.Gaps[0].Log} {recovery.Missing.Length}{(isRepaired ? " repaired" : "")}");
        Console.WriteLine($"left {(await client.ResumeAsync()).Count}");
        _exit(0); // Mono can crash when it aborts its pool's threads in a normal shutdown.
    }

    [System.Runtime.InteropServices.DllImport("libc")]
    private static extern void _exit(int status);

    private static async Task Code(Func<Task> call)
    {
        try
        {
            await call();
            Console.WriteLine("no error");
        }
        catch (AxisException error)
        {
            Console.WriteLine($"error {error.Code}{(error.Hint == "" ? "" : " with a next step")}");
        }
    }
}
