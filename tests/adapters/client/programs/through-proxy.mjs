// Arguments: a server and proxy options, or "exceptions" and pairs of a server and NO_PROXY.
import { AxisClient } from "axis-client";
import { chooseProxy } from "./node_modules/axis-client/clients/javascript/proxy.js";

const [url, ...rest] = process.argv.slice(2);
if (url === "exceptions")
  for (let at = 0; at < rest.length; at += 2)
    console.log(chooseProxy(new URL(rest[at]), "", { HTTPS_PROXY: "p:1", NO_PROXY: rest[at + 1] }) === "");
else
  for (const proxy of rest)
    try {
      await new AxisClient(url, "axt_x", "memory", { patience: 0, proxy }).offices();
      console.log("ok");
    } catch (error) {
      console.log(error.message);
    }
