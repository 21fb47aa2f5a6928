// Chooses the outgoing proxy from an option or the usual environment variables.
import { BlockList, isIP } from "node:net";

export const LOOPBACK = /^(localhost|127(\.\d{1,3}){3}|\[::1\])$/;

/** Returns the text that names the proxy for a URL, or "" for a direct connection. */
export function chooseProxy(address, option, variables = process.env) {
  if (address.protocol !== "https:") return ""; // a proxy would see the token
  let text = option?.trim();
  if (!text) {
    const exceptions = (variables.no_proxy || variables.NO_PROXY || "").toLowerCase().split(/[,\s]+/);
    if (LOOPBACK.test(address.hostname) || exceptions.some((entry) => covers(entry, address))) return "";
    text = ["https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY"].map((name) => variables[name]?.trim()).find(Boolean);
  }
  return !text || text.toLowerCase() === "none" ? "" : text;
}

/** Returns the URL of a proxy and its Proxy-Authorization header, or undefined if the text is invalid. */
export function parseProxy(text) {
  try {
    const url = new URL(text.includes("://") ? text : `http://${text}`);
    if (!/^https?:$/.test(url.protocol) || url.pathname !== "/" || url.search || url.hash) return undefined;
    const credentials = Buffer.from(decodeURIComponent(`${url.username}:${url.password}`)).toString("base64");
    return { uri: url.origin, token: url.username || url.password ? `Basic ${credentials}` : undefined };
  } catch {
    return undefined; // the error would quote the password
  }
}

/** Whether an entry of NO_PROXY covers a URL. Names are never resolved. */
function covers(entry, address) {
  if (entry === "*") return true;
  const [, name = entry, port] = /^(\[.*\]|[^:]*):(\d+)$/.exec(entry) ?? [];
  if (port && Number(port) !== Number(address.port || 443)) return false;
  const host = address.hostname.replace(/^\[|[\].]$/g, "");
  const family = isIP(host);
  if (!family) {
    const domain = name.replace(/^\*?\.*|\.+$/g, "");
    return domain !== "" && `.${host}`.endsWith(`.${domain}`);
  }
  const most = family === 4 ? 32 : 128;
  const [network, bits = most] = name.replace(/[[\]]/g, "").split("/");
  if (isIP(network) !== family || !/^\d+$/.test(bits) || bits > most) return false;
  const list = new BlockList();
  list.addSubnet(network, Number(bits), `ipv${family}`);
  return list.check(host, `ipv${family}`);
}
