// What the client does when something goes wrong; prints a line for each case.
import { readFile } from "node:fs/promises";
import { AxisClient, Signer } from "axis-client";

await import("./first-document.mjs");
await import("./all-calls.mjs");

const [url, busy, nobody] = process.argv.slice(2);
const files = "var/practice";
const token = await readFile(`${files}/token.txt`, "utf8");
const memory = `${files}/memory`;
const sender = await Signer.load(`${files}/sender.pem`, `${files}/sender.key`);
const client = new AxisClient(url, token, memory, { lang: "vi" });

async function code(call) {
  try {
    console.log("no error:", await call());
  } catch (error) {
    console.log(`error ${error.code}${error.hint ? " with a next step" : ""}`);
  }
}

const signed = await sender.sign(await readFile(`${files}/third.edxml`));
await code(() => new AxisClient(nobody, token, memory, { patience: 0 }).submit(signed));
const [resumed] = await client.resume();
await client.recall(resumed, "Gửi nhầm", sender);
await client.repair(signed);
const { sign, state, recipients } = await client.verdict((await client.verdict(resumed)).packageId);
console.log("resumed", sign, state, recipients.map((one) => `${one.address} ${one.state}`));

await code(async () => client.submit(await sender.sign(await readFile(`${files}/wrong.edxml`))));
await code(() => new AxisClient(url, "axt_wrong", memory).search("x"));
await code(() => new AxisClient(busy, token, memory).search("x"));
await code(() => sender.sign("<edXML>"));
await code(() => client.compose({ sender: "P", recipients: ["Q"], number: "Số: 9/CV", subject: "a", signer: "b" }, [], sender));
await code(() => new AxisClient("http://truc.example.vn", token, memory));
await new AxisClient(busy, token, memory)
  .submit(Buffer.from("too large"))
  .catch((refusal) => console.log("refused:", refusal.code)); // such a package is not kept
const { isStopped, gaps, missing } = await client.recovery((await client.receipts(resumed))[0].proof);
await client.reportRepair(gaps[0].log, ['9/"CV"']);
const isRepaired = !isStopped && !gaps[0].isRepaired && (await client.recovery()).gaps[0].isRepaired;
console.log(`gap ${gaps[0].log} ${missing.length}${isRepaired ? " repaired" : ""}`);
console.log("left", (await client.resume()).length);
