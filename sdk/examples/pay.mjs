// Tops up c1, pays m1, repeats the payment, and reads the balance. Set API and API_KEY first.

import { env } from "node:process";
import { setTimeout as sleep } from "node:timers/promises";

async function call(path, key, body) {
  const headers = { Authorization: `Bearer ${env.API_KEY}`, "Content-Type": "application/json" };
  if (key) headers["Idempotency-Key"] = key;
  const request = { method: body ? "POST" : "GET", headers, body: JSON.stringify(body), redirect: "manual" };
  for (let attempt = 0; attempt < 10; attempt++) {
    // Without a reply the outcome is unknown, as after 409 and 5xx: repeat with the same key.
    const [status, text] = await fetch(env.API + path, { ...request, signal: AbortSignal.timeout(30_000) })
      .then(async (reply) => [reply.status, await reply.text()])
      .catch(() => [0]);
    if (status === 200 || status === 201) return text;
    if (![0, 202, 409, 429].includes(status) && status < 500) throw new Error(`${status} ${text}`);
    await sleep(1_000);
  }
  throw new Error("pending or unknown: repeat later with the same key");
}

const topUp = { kind: "issue", payee: "c1", amount: "1000", currency: "GBP" };
const order = { payer: "c1", payee: "m1", amount: "250", currency: "GBP" };
console.log(await call("/v1/payments", "node top-up 1", topUp));
console.log(await call("/v1/payments", "node order 1", order));
// For 24 hours the same key gets the first answer, and pays nothing.
console.log(await call("/v1/payments", "node order 1", order));
console.log(await call("/v1/customers/c1"));
