using System;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Text;
using System.Threading;
using System.Threading.Tasks;

namespace Axis.Client
{
    /// <summary>Transfers contents of any size; after an interruption they go on where they were.</summary>
    internal sealed class Transfers
    {
        private const int PieceBytes = 4 * 1024 * 1024;

        private const int MostInterruptions = 5;

        private readonly Http http;
        private readonly Memory memory;

        internal Transfers(Http http, Memory memory)
        {
            this.http = http;
            this.memory = memory;
        }

        /// <summary>Uploads an attachment.</summary>
        internal async Task UploadAsync(string file, CancellationToken token)
        {
            var sha256 = await HexAsync(file, token).ConfigureAwait(false);
            var known = await http.SendAsync("HEAD", "/v1/parts/" + sha256, token, expect: new[] { 404 })
                .ConfigureAwait(false);
            if (known.Status != 404)
            {
                return;
            }
            using (var content = File.OpenRead(file))
            {
                var begun = memory.Read(sha256 + ".upload");
                var path = begun == null ? null : Encoding.UTF8.GetString(begun);
                var at = path == null ? -1 : await OffsetAsync(path, token).ConfigureAwait(false);
                if (at < 0)
                {
                    path = await BeginAsync(sha256, content.Length, token).ConfigureAwait(false);
                    at = 0;
                }
                for (var interruptions = 0; at < content.Length;)
                {
                    content.Position = at;
                    var piece = new BinaryReader(content).ReadBytes(PieceBytes);
                    var moved = await AppendAsync(path, at, piece, token).ConfigureAwait(false);
                    interruptions = Interruptions(interruptions, at, moved);
                    at = moved;
                }
                await http.SendAsync("POST", path + "/complete", token, Tus()).ConfigureAwait(false);
            }
            memory.Forget(sha256 + ".upload");
        }

        /// <summary>Downloads a file whole and verified, or not at all; after an interruption it goes on where it was.</summary>
        internal async Task DownloadAsync(string path, string target, string sha256, long size, CancellationToken token)
        {
            if (File.Exists(target) && await HexAsync(target, token).ConfigureAwait(false) == sha256)
            {
                return;
            }
            using (var part = new FileStream(target + ".part", FileMode.Append))
            {
                for (var interruptions = 0; part.Position < size;)
                {
                    var at = part.Position;
                    var range = new Dictionary<string, string> { ["Range"] = $"bytes={at}-" };
                    await http.SendAsync("GET", path, token, at == 0 ? null : range, sink: part).ConfigureAwait(false);
                    interruptions = Interruptions(interruptions, at, part.Position);
                }
            }
            var got = await HexAsync(target + ".part", token).ConfigureAwait(false);
            if (got != sha256)
            {
                File.Delete(target + ".part");
                throw new AxisException(
                    "client.digest-mismatch",
                    $"what came has the SHA-256 {got}; {sha256} was announced",
                    "do not use it; fetch it again, and tell the axis operator if it stays so");
            }
            Memory.Replace(target + ".part", target);
        }

        /// <summary>Counts the interruptions in a row without one more byte, and gives up after a few.</summary>
        private int Interruptions(int before, long from, long to)
        {
            if (to > from)
            {
                return 0;
            }
            return before + 1 < MostInterruptions
                ? before + 1
                : throw http.Unreachable(new IOException("no progress at byte " + to));
        }

        private static Dictionary<string, string> Tus() => new Dictionary<string, string> { ["Tus-Resumable"] = "1.0.0" };

        private async Task<string> BeginAsync(string sha256, long size, CancellationToken token)
        {
            var headers = Tus();
            headers["Upload-Length"] = size.ToString(CultureInfo.InvariantCulture);
            headers["Upload-Metadata"] = "sha256 " + Convert.ToBase64String(Encoding.ASCII.GetBytes(sha256));
            var begun = await http.SendAsync("POST", "/v1/uploads", token, headers).ConfigureAwait(false);
            // The axis may know itself by another address than the one we call, so only the upload's id is used.
            var location = begun.Header("Location");
            var path = "/v1/uploads/" + location.Substring(location.LastIndexOf('/') + 1);
            await memory.KeepAsync(sha256 + ".upload", Encoding.UTF8.GetBytes(path), token).ConfigureAwait(false);
            return path;
        }

        /// <summary>Returns how many bytes of an upload the axis has, or -1 where it has forgotten the upload.</summary>
        private async Task<long> OffsetAsync(string path, CancellationToken token)
        {
            var expect = new[] { 403, 404, 410 };
            var answer = await http.SendAsync("HEAD", path, token, Tus(), expect: expect).ConfigureAwait(false);
            return expect.Contains(answer.Status) ? -1 : UploadOffset(answer);
        }

        /// <summary>Adds a piece, and returns how far the upload is.</summary>
        private async Task<long> AppendAsync(string path, long at, byte[] piece, CancellationToken token)
        {
            var headers = Tus();
            headers["Content-Type"] = "application/offset+octet-stream";
            headers["Upload-Offset"] = at.ToString(CultureInfo.InvariantCulture);
            var answer = await http.SendAsync("PATCH", path, token, headers, piece, new[] { 409 }).ConfigureAwait(false);
            // 409: a piece arrived before the connection broke, and only its answer was lost.
            return answer.Status == 409
                ? Math.Max(await OffsetAsync(path, token).ConfigureAwait(false), 0)
                : UploadOffset(answer);
        }

        private static long UploadOffset(Answer answer) =>
            long.Parse(answer.Header("Upload-Offset"), CultureInfo.InvariantCulture);

        private static Task<string> HexAsync(string file, CancellationToken token) =>
            Task.Run(() => Memory.Hex(Memory.Sha256(file)), token);
    }
}
