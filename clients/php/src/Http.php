<?php

declare(strict_types=1);

namespace Axis\Client;

/** @internal Sends requests to the axis; repeats them where the connection breaks or the axis says "later". */
final class Http
{
    /** Answers that ask for the same request again: nothing was taken. */
    private const BUSY = [429, 502, 503, 504];
    private const LONGEST_PAUSE_S = 15;

    private \CurlHandle $curl;
    /** @var array<int, string> curl's options for the proxy; without them, it reads the environment */
    private array $proxy = [];

    public function __construct(
        private string $url,
        private readonly string $token,
        private readonly string $lang,
        public readonly float $patience,
        #[\SensitiveParameter] string $proxy = '',
    ) {
        $host = (string) parse_url($url, PHP_URL_HOST);
        $here = preg_match('/^(localhost|127(\.\d{1,3}){3}|\[::1\])$/D', $host) === 1;
        if (parse_url($url, PHP_URL_SCHEME) !== 'https' && !$here) {
            throw new AxisException(
                'client.plain-http',
                "$url is not https; the token would be seen on the way",
                'use an https address; http is taken for this very machine only',
            );
        }
        $isPlain = parse_url($url, PHP_URL_SCHEME) !== 'https'; // a proxy would see the token
        if ($isPlain || strtolower($proxy) === 'none' || ($here && $proxy === '')) {
            $this->proxy = [CURLOPT_PROXY => ''];
        } elseif (preg_match('~^(https?://)?([^/?#@\s]*@)?([\w.-]+|\[[\da-f:]+\])(:\d{1,5})?/?$~Di', $proxy) === 1) {
            $this->proxy = [CURLOPT_PROXY => $proxy, CURLOPT_NOPROXY => ''];
        } elseif ($proxy !== '') {
            throw new AxisException(
                'client.proxy-invalid',
                'the proxy option is not the address of an HTTP proxy',
                'write http://HOST:PORT or http://USER:PASSWORD@HOST:PORT with special characters percent-encoded, or none',
            );
        }
        $this->url = rtrim($url, '/');
        $this->curl = curl_init();
    }

    public function json(string $path): array
    {
        $answer = $this->send('GET', $path);
        return json_decode($answer->body, true) ?? throw AxisException::of($answer->status, null);
    }

    /**
     * Returns the answer to a request that may be repeated, as all requests to the axis may.
     *
     * @param array<string, string> $headers
     * @param list<int> $expect statuses beside 2xx that are answers and no errors
     * @param resource|null $sink file for the body; where the connection breaks, it has what came before
     */
    public function send(
        string $method,
        string $path,
        array $headers = [],
        string $body = '',
        array $expect = [],
        $sink = null,
    ): Answer {
        $end = microtime(true) + $this->patience;
        for ($next = 0.2;; $next = min(2 * $next, self::LONGEST_PAUSE_S)) {
            $wait = $next * (1 + mt_rand() / mt_getrandmax());
            $answer = $this->attempt($method, $path, $headers, $body, $sink);
            if (intdiv($answer->status, 100) === 2 || in_array($answer->status, $expect, true)) {
                return $answer;
            }
            if ($answer->status === 0) {
                $tunnel = curl_getinfo($this->curl, CURLINFO_HTTP_CONNECTCODE);
                $reason = preg_replace("~'.*@~s", "'", curl_error($this->curl)); // curl quotes an invalid proxy URL
                $trouble = $this->unreachable($tunnel >= 300 ? "the proxy answered HTTP $tunnel" : $reason);
                if ($tunnel >= 300 && !in_array($tunnel, self::BUSY, true)) {
                    throw $trouble; // repeating a wrong password can lock the account
                }
            } else {
                $trouble = AxisException::of($answer->status, json_decode($answer->body, true));
                if (!in_array($answer->status, self::BUSY, true)) {
                    throw $trouble;
                }
                $wait = max($wait, self::retryAfter($answer->headers['retry-after'] ?? '') * random_int(100, 150) / 100);
            }
            if (microtime(true) + $wait > $end) {
                throw $trouble;
            }
            usleep((int) (1_000_000 * $wait));
        }
    }

    public function unreachable(string $reason): AxisException
    {
        return new AxisException(
            'client.unreachable',
            "the axis at $this->url does not answer: $reason",
            'check the network, the address, and any proxy with its user name and password; everything may be sent again',
        );
    }

    /** Returns the answer; its status is 0 where the connection broke, unless a part of the body is in the sink. */
    private function attempt(string $method, string $path, array $headers, string $body, $sink): Answer
    {
        $found = [];
        $gathered = '';
        $sunk = 0;
        $headers += ['authorization' => "Bearer $this->token", 'accept-language' => $this->lang, 'expect' => ''];
        curl_reset($this->curl);
        curl_setopt_array($this->curl, $this->proxy + [
            CURLOPT_URL => $this->url . $path,
            CURLOPT_CUSTOMREQUEST => $method,
            CURLOPT_HTTPHEADER => array_map(
                fn (string $name, string $value) => "$name: $value",
                array_keys($headers),
                $headers,
            ),
            CURLOPT_CONNECTTIMEOUT => 10,
            CURLOPT_LOW_SPEED_LIMIT => 1,
            CURLOPT_LOW_SPEED_TIME => 90,
            CURLOPT_HEADERFUNCTION => function ($curl, string $header) use (&$found): int {
                $found = str_starts_with($header, 'HTTP/') ? [] : $found; // the earlier headers were the proxy's
                [$name, $value] = explode(':', $header, 2) + [1 => ''];
                $found[strtolower($name)] = trim($value);
                return strlen($header);
            },
            CURLOPT_WRITEFUNCTION => function ($curl, string $piece) use (&$gathered, &$sunk, $sink): int {
                if ($sink !== null && intdiv(curl_getinfo($curl, CURLINFO_RESPONSE_CODE), 100) === 2) {
                    $written = (int) fwrite($sink, $piece);
                    $sunk += $written;
                    return $written;
                }
                $gathered .= $piece;
                return strlen($piece);
            },
        ]);
        if ($method === 'HEAD') {
            curl_setopt($this->curl, CURLOPT_NOBODY, true);
        } elseif ($method !== 'GET') {
            curl_setopt($this->curl, CURLOPT_POSTFIELDS, $body);
        }
        $done = curl_exec($this->curl);
        $status = $done || $sunk > 0 ? curl_getinfo($this->curl, CURLINFO_RESPONSE_CODE) : 0;
        return new Answer($status, $found, $gathered);
    }

    private static function retryAfter(string $text): float
    {
        if (preg_match('/^\d{1,9}$/D', $text) === 1) {
            return (float) $text;
        }
        $date = strtotime($text);
        return $date === false ? 0.0 : (float) ($date - time());
    }
}

/** @internal */
final readonly class Answer
{
    /** @param array<string, string> $headers by names in small letters */
    public function __construct(public int $status, public array $headers, public string $body)
    {
    }
}
