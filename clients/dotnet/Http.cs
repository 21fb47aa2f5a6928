using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Net.Http.Headers;
using System.Security.Authentication;
using System.Text.RegularExpressions;
using System.Threading;
using System.Threading.Tasks;

namespace Axis.Client
{
    /// <summary>Sends requests to the axis; repeats them where the connection breaks or the axis says "later".</summary>
    internal sealed class Http : IDisposable
    {
        /// <summary>Answers that ask for the same request again: nothing was taken.</summary>
        private static readonly int[] Busy = { 429, 502, 503, 504 };
        private static readonly TimeSpan LongestPause = TimeSpan.FromSeconds(15);
        private static readonly TimeSpan Silence = TimeSpan.FromSeconds(90);
        /// <summary>The user name and password of a proxy's URL, which some runtimes quote in their errors.</summary>
        private static readonly Regex Credentials = new Regex(@"://[^/\s]*@");
        private const int SlowestBytesPerSecond = 4096;

        private readonly Random random = new Random();
        private readonly string url;
        private readonly HttpClient client;

        internal Http(string url, string token, string proxy)
        {
            Uri.TryCreate(url, UriKind.Absolute, out var address);
            var isHere = Regex.IsMatch(address?.Host ?? "", @"^(localhost|127(\.[0-9]{1,3}){3}|\[::1\])\z");
            if (address?.Scheme != "https" && !isHere)
            {
                throw new AxisException(
                    "client.plain-http",
                    url + " is not https; the token would be seen on the way",
                    "use an https address; http is taken for this very machine only");
            }
            this.url = url.TrimEnd('/');
            var handler = new HttpClientHandler { AllowAutoRedirect = false, UseCookies = false };
            var isPlain = address.Scheme != "https"; // a proxy would see the token
            if (isPlain || proxy.ToLowerInvariant() == "none" || (isHere && proxy == ""))
            {
                handler.UseProxy = false;
            }
            else if (proxy != "")
            {
                handler.Proxy = ParseProxy(proxy);
            }
            client = new HttpClient(handler)
            {
                Timeout = Timeout.InfiniteTimeSpan, // each attempt has its own, see AttemptAsync
            };
            client.DefaultRequestHeaders.Authorization = new AuthenticationHeaderValue("Bearer", token.Trim());
            client.DefaultRequestHeaders.UserAgent.ParseAdd("axis-client-dotnet/1.3.0");
            client.DefaultRequestHeaders.ExpectContinue = false;
        }

        internal string Language { get; set; } = "en";

        internal TimeSpan Patience { get; set; } = TimeSpan.FromMinutes(1);

        public void Dispose() => client.Dispose();

        internal async Task<T> GetAsync<T>(string path, CancellationToken token) where T : class =>
            (await SendAsync("GET", path, token).ConfigureAwait(false)).Json<T>();

        /// <summary>Returns the answer to a request that may be repeated, as all requests to the axis may.</summary>
        /// <param name="method">The HTTP method.</param>
        /// <param name="path">Path and query.</param>
        /// <param name="token">Ends the call.</param>
        /// <param name="headers">Headers beside those of every request.</param>
        /// <param name="body">What is sent.</param>
        /// <param name="expect">Statuses beside 2xx that are answers and no errors.</param>
        /// <param name="sink">Takes the body of the answer; where the connection breaks, it has what came before.</param>
        internal async Task<Answer> SendAsync(
            string method,
            string path,
            CancellationToken token,
            Dictionary<string, string> headers = null,
            byte[] body = null,
            int[] expect = null,
            Stream sink = null)
        {
            var end = DateTime.UtcNow + Patience;
            for (var next = TimeSpan.FromMilliseconds(200);; next = Shorter(next + next, LongestPause))
            {
                var wait = next + TimeSpan.FromMilliseconds(random.NextDouble() * next.TotalMilliseconds);
                AxisException trouble;
                using (var request = Request(method, path, headers, body))
                {
                    var answer = await AttemptAsync(request, sink, token).ConfigureAwait(false);
                    if (answer.Status / 100 == 2 || (expect != null && expect.Contains(answer.Status)))
                    {
                        return answer;
                    }
                    trouble = answer.Cut == null ? AxisException.Of(answer.Status, answer.Body) : Unreachable(answer.Cut);
                    var isUntrusted = answer.Cut?.GetBaseException() is AuthenticationException;
                    var isDenied = IsDeniedByProxy(answer.Cut); // repeating a wrong password can lock the account
                    if (isUntrusted || isDenied || (answer.Cut == null && !Busy.Contains(answer.Status)))
                    {
                        throw trouble;
                    }
                    var asked = TimeSpan.FromTicks((long)(answer.RetryAfter.Ticks * (1 + Guid.NewGuid().ToByteArray()[0] / 512.0)));
                    wait = asked > wait ? asked : wait;
                }
                if (DateTime.UtcNow + wait > end)
                {
                    throw trouble;
                }
                await Task.Delay(wait, token).ConfigureAwait(false);
            }
        }

        internal AxisException Unreachable(Exception reason) => new AxisException(
            "client.unreachable",
            $"the axis at {url} does not answer: {Credentials.Replace(reason.GetBaseException().Message, "://")}",
            "check the network, the address, and any proxy with its user name and password; everything may be sent again",
            Credentials.IsMatch(reason.ToString()) ? null : reason);

        private static IWebProxy ParseProxy(string text)
        {
            Uri.TryCreate(text.Contains("://") ? text : "http://" + text, UriKind.Absolute, out var address);
            if (address?.Scheme != "http" || address.PathAndQuery != "/" || address.Fragment != "")
            {
                throw new AxisException(
                    "client.proxy-invalid",
                    "the proxy option is not the address of an HTTP proxy",
                    "write http://HOST:PORT or http://USER:PASSWORD@HOST:PORT with special characters percent-encoded, or none");
            }
            var parts = address.UserInfo.Split(new[] { ':' }, 2).Select(Uri.UnescapeDataString).ToArray();
            return new WebProxy(new Uri($"http://{address.Host}:{address.Port}"))
            {
                Credentials = address.UserInfo == "" ? null : new NetworkCredential(parts[0], parts.ElementAtOrDefault(1)),
            };
        }

        /// <summary>Whether a proxy refused the tunnel with 403 or 407. Every runtime has that only in a message.</summary>
        private static bool IsDeniedByProxy(Exception error) =>
            error != null && Regex.IsMatch(error.GetBaseException().Message, @"['(]40[37][')]");

        private HttpRequestMessage Request(string method, string path, Dictionary<string, string> headers, byte[] body)
        {
            var request = new HttpRequestMessage(new HttpMethod(method), url + path);
            request.Headers.TryAddWithoutValidation("Accept-Language", Language);
            if (method != "GET" && method != "HEAD")
            {
                request.Content = new ByteArrayContent(body ?? new byte[0]);
            }
            foreach (var header in headers ?? new Dictionary<string, string>())
            {
                if (!request.Headers.TryAddWithoutValidation(header.Key, header.Value))
                {
                    request.Content.Headers.TryAddWithoutValidation(header.Key, header.Value);
                }
            }
            return request;
        }

        private async Task<Answer> AttemptAsync(HttpRequestMessage request, Stream sink, CancellationToken token)
        {
            using (var silence = CancellationTokenSource.CreateLinkedTokenSource(token))
            {
                var size = request.Content?.Headers.ContentLength ?? 0;
                silence.CancelAfter(Silence + TimeSpan.FromSeconds(size / SlowestBytesPerSecond));
                HttpResponseMessage response;
                try
                {
                    response = await client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, silence.Token)
                        .ConfigureAwait(false);
                }
                catch (Exception error) when (IsCut(error) && !token.IsCancellationRequested)
                {
                    return new Answer(error);
                }
                if (response.StatusCode == HttpStatusCode.ProxyAuthenticationRequired)
                {
                    response.Dispose();
                    return new Answer(new HttpRequestException("the proxy requires a valid user name and password (407)"));
                }
                using (response)
                using (silence.Token.Register(response.Dispose)) // a read that waits may not heed the token itself
                {
                    var isStreamed = sink != null && response.IsSuccessStatusCode;
                    var gathered = new MemoryStream();
                    var cut = await CopyAsync(response, isStreamed ? sink : gathered, silence).ConfigureAwait(false);
                    token.ThrowIfCancellationRequested();
                    return cut == null || isStreamed ? new Answer(response, gathered.ToArray()) : new Answer(cut);
                }
            }
        }

        /// <summary>Copies a body up to its end or an interruption; returns the interruption, or null.</summary>
        private static async Task<Exception> CopyAsync(HttpResponseMessage from, Stream to, CancellationTokenSource silence)
        {
            var buffer = new byte[65536];
            var left = from.RequestMessage.Method == HttpMethod.Head ? 0 : from.Content.Headers.ContentLength ?? long.MaxValue;
            while (left > 0)
            {
                int count;
                try
                {
                    silence.CancelAfter(Silence);
                    var body = await from.Content.ReadAsStreamAsync().ConfigureAwait(false);
                    count = await body.ReadAsync(buffer, 0, buffer.Length, silence.Token).ConfigureAwait(false);
                }
                catch (Exception error) when (IsCut(error))
                {
                    return error;
                }
                if (count == 0)
                {
                    return left == long.MaxValue ? null : new EndOfStreamException("the connection broke"); // Mono does not say so
                }
                await to.WriteAsync(buffer, 0, count).ConfigureAwait(false);
                left -= count;
            }
            return null;
        }

        private static bool IsCut(Exception error) =>
            error is HttpRequestException || error is IOException || error is WebException
            || error is OperationCanceledException || error is ObjectDisposedException;

        private static TimeSpan Shorter(TimeSpan one, TimeSpan other) => one < other ? one : other;
    }

    /// <summary>An answer of the axis, or the error that interrupted it.</summary>
    internal sealed class Answer
    {
        private readonly HttpResponseMessage response;

        internal Answer(HttpResponseMessage response, byte[] body)
        {
            this.response = response;
            Body = body;
        }

        internal Answer(Exception cut)
        {
            Cut = cut;
        }

        internal Exception Cut { get; }

        internal byte[] Body { get; }

        /// <summary>The HTTP status, or 0 where the connection broke.</summary>
        internal int Status => (int?)response?.StatusCode ?? 0;

        internal TimeSpan RetryAfter
        {
            get
            {
                var after = response?.Headers.RetryAfter;
                return after?.Delta ?? after?.Date - DateTimeOffset.UtcNow ?? TimeSpan.Zero;
            }
        }

        internal string Header(string name) => response.Headers.GetValues(name).First();

        internal T Json<T>() where T : class => Client.Json.Read<T>(Body) ?? throw AxisException.Of(Status, new byte[0]);
    }
}
