// Sends requests to the axis; repeats them where the connection breaks or the axis says "later".
import { setTimeout as pause } from "node:timers/promises";
import { chooseProxy, LOOPBACK, parseProxy } from "./proxy.js";

/** Answers that ask for the same request again: nothing was taken. */
const BUSY = [429, 502, 503, 504];
const LONGEST_PAUSE_MS = 15_000;

/** Why something did not work: a stable code, a sentence, and what to do next. */
export class AxisError extends Error {
  constructor({ code, title, text = title, hint, place, errors = [] }, status = 0, cause = undefined) {
    const where = place ? ` (${place.xpath}, line ${place.line})` : "";
    super(`${code}: ${text}${where} → ${hint}`, { cause });
    this.name = "AxisError";
    Object.assign(this, { code, text, hint, place, status });
    this.errors = errors.map((error) => new AxisError(error, status));
  }

  /** Whether the axis refused the package, by its verdict or its size; anything else may be sent again. */
  get isRefusal() {
    return this.status === 422 || this.status === 413;
  }
}

export class Http {
  #proxy;
  #dispatcher;

  constructor(url, token, { lang, patience, proxy }) {
    const address = new URL(url);
    this.url = address.origin + address.pathname.replace(/\/+$/, "");
    if (address.protocol !== "https:" && !LOOPBACK.test(address.hostname))
      throw new AxisError({
        code: "client.plain-http",
        text: `${url} is not https; the token would be seen on the way`,
        hint: "use an https address; http is taken for this very machine only",
      });
    const chosen = chooseProxy(address, proxy);
    this.#proxy = chosen ? parseProxy(chosen) : undefined;
    if (chosen && !this.#proxy)
      throw new AxisError({
        code: "client.proxy-invalid",
        text: "the proxy option or variable is not the address of an HTTP proxy",
        hint: "write http://HOST:PORT or http://USER:PASSWORD@HOST:PORT with special characters percent-encoded, or none",
      });
    this.patienceMs = 1000 * patience;
    this.headers = { authorization: `Bearer ${token.trim()}`, "accept-language": lang };
  }

  async json(path) {
    return JSON.parse((await this.send("GET", path)).body);
  }

  /**
   * Returns the answer to a request that may be repeated, as all requests to the axis may.
   * `expect` has the statuses beside 2xx that are answers and no errors; with `streamed` the caller reads the body.
   */
  async send(method, path, { headers = {}, body, expect = [], streamed = false } = {}) {
    const end = Date.now() + this.patienceMs;
    for (let next = 200; ; next = Math.min(2 * next, LONGEST_PAUSE_MS)) {
      let wait = next * (1 + Math.random());
      let trouble;
      try {
        const all = { ...this.headers, ...headers };
        const answer = await this.#fetch(this.url + path, { method, headers: all, body, redirect: "manual" });
        const { ok, status } = answer;
        if (ok && streamed) return answer;
        const text = await answer.text();
        if (ok || expect.includes(status)) return { status, headers: answer.headers, body: text };
        trouble = problem(status, text);
        if (!BUSY.includes(status)) throw trouble;
        wait = Math.max(wait, retryAfterMs(answer.headers.get("retry-after")) * (1 + Math.random() / 2));
      } catch (error) {
        if (error instanceof AxisError) throw error;
        trouble = this.unreachable(error);
        // Repeating a wrong password can lock the account.
        if (proxyStatus(error) && !BUSY.includes(proxyStatus(error))) throw trouble;
      }
      if (Date.now() + wait > end) throw trouble;
      await pause(wait);
    }
  }

  async #fetch(url, request) {
    if (!this.#proxy) return fetch(url, request);
    const undici = await import("undici"); // the fetch of Node.js 20 cannot use a proxy
    this.#dispatcher ??= new undici.ProxyAgent(this.#proxy);
    return undici.fetch(url, { ...request, dispatcher: this.#dispatcher });
  }

  unreachable(cause) {
    const through = this.#proxy ? ` through the proxy ${this.#proxy.uri}` : "";
    const reason = proxyStatus(cause) ? `the proxy answered HTTP ${proxyStatus(cause)}` : cause.cause?.message || cause.message;
    const text = `the axis at ${this.url} does not answer${through}: ${reason}`;
    const hint = this.#proxy
      ? "check the proxy's address, user name and password, and that it allows the axis; everything may be sent again"
      : "check the network and the address; everything may be sent again";
    return new AxisError({ code: "client.unreachable", text, hint }, 0, cause);
  }
}

/** Returns the status with which a proxy refused the tunnel, or 0. undici has it only in a message. */
function proxyStatus(error) {
  return error ? Number(/^Proxy response \((\d+)\)/.exec(error.message)?.[1] ?? proxyStatus(error.cause)) : 0;
}

/** Reads problem details (RFC 9457), or whatever else a proxy may have answered. */
function problem(status, text) {
  try {
    return new AxisError(JSON.parse(text), status);
  } catch {
    const hint = "check that the address is an axis's, not a proxy's page";
    return new AxisError({ code: "client.refused", text: `the answer is HTTP ${status}`, hint }, status);
  }
}

function retryAfterMs(text) {
  if (!text) return 0;
  return /^\d+$/.test(text) ? 1000 * Number(text) : Date.parse(text) - Date.now() || 0;
}
