// The installed TypeScript SDK, with a real gateway. `cargo xtask sdks` runs it.

import assert from "node:assert/strict";
import { generateKeyPairSync, sign } from "node:crypto";
import { EventEmitter, once } from "node:events";
import { createServer, type IncomingHttpHeaders, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import * as sdk from "tributary-api";

const { API = "", API_KEY = "" } = process.env;
const api = new sdk.Client(API, API_KEY);

interface Seen {
  headers: IncomingHttpHeaders;
  body: string;
  toGateway: () => Promise<Response>;
}
type Step = (reply: ServerResponse, request: Seen) => unknown;

function problem(status: number) {
  const outcome = status === 409 || status >= 500 ? "unknown" : "not_accepted";
  return { type: "test", title: "test", status, code: "test", detail: "test", outcome } as const;
}

const fail = (status: number): Step => (reply) =>
  reply.writeHead(status, { "content-type": "application/problem+json" }).end(JSON.stringify(problem(status)));

const forward: Step = async (reply, request) => {
  const real = await request.toGateway();
  reply.writeHead(real.status).end(await real.text());
};

const loseReply: Step = async (reply, request) => {
  await (await request.toGateway()).text();
  reply.destroy();
};

const breakSecondEvent: Step = async (reply, request) => {
  let sent = "";
  for await (const part of (await request.toGateway()).body as unknown as AsyncIterable<Uint8Array>) {
    sent += Buffer.from(part).toString();
    if (sent.split("data:").length > 2) break;
  }
  reply.write(sent.slice(0, sent.indexOf("data:", sent.indexOf("data:") + 1) + 20), () => reply.destroy());
};

/** A server that takes one step for each request. It repeats the last step. */
async function serve(...steps: Step[]) {
  const seen: Seen[] = [];
  const server = createServer((request, reply) => {
    void text(request).then((body) => {
      const { method, url, headers } = request;
      const options = { method, headers: { ...headers } as Record<string, string>, body: body || undefined };
      delete options.headers.connection;
      const it = { headers, body, toGateway: () => fetch(API + url, options) };
      reply.setHeader("connection", "close");
      return steps[Math.min(seen.push(it), steps.length) - 1]!(reply, it);
    });
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { url, seen, client: new sdk.Client(url, API_KEY) };
}

/** A customer with 10,000 and a merchant of the same name. */
async function market(name: string) {
  const currency = "GBP";
  const topUp = (amount: bigint) => api.pay(`${name} ${amount}`, { kind: "issue", payee: name, amount, currency });
  await api.createCustomer({ name, currency });
  await api.createMerchant({ name, currency });
  await topUp(10_000n);
  const order = (amount: bigint) => ({ payer: name, payee: name, amount, currency });
  const batch = (...amounts: bigint[]) => amounts.map((it) => [`${it}`, order(it)] as const);
  const has = async (available: bigint) => assert.equal((await api.getCustomer(name)).available, available);
  return { name, currency, topUp, order, batch, has };
}

async function take<T>(items: AsyncIterable<T>, count = Infinity): Promise<T[]> {
  const taken = [];
  for await (const item of items) if (taken.push(item) === count) break;
  return taken;
}

test("documents in records and payments", async () => {
  const [{ order }, bytes] = [await market("ts/documents"), new TextEncoder().encode("abc")];
  const bySha256sum = "f0075e4dc2585a269417ab3a40eb2993b01a894a972a48daf53e4106a803f651";
  assert.equal(sdk.fingerprint(bytes, "AB".repeat(32) + "\n"), bySha256sum);
  assert.match(sdk.fingerprint(bytes), /^ba7816bf8f01cfea/);
  assert.throws(() => sdk.fingerprint(bytes, ""), TypeError);
  const [subject, document] = ["ts?deal", sdk.fingerprint(bytes, sdk.newSalt())];
  const added = await (await serve(loseReply, forward)).client.addDocument({ subject, document });
  assert.deepEqual(await api.confirmDocument(added.subject, document), added);
  const { entries } = await api.withdrawDocument(subject, document);
  assert.deepEqual(entries.map((it) => it.kind), ["added", "withdrawn"]);
  await assert.rejects(api.confirmDocument(subject, document), sdk.RefusedError);
  assert.deepEqual(await take(api.records(), 1), [await api.getRecord(subject)]);
  assert.ok(Buffer.from(await api.recordProof(subject)).includes(document));
  const { id } = await api.pay("invoice", { ...order(5n), document });
  assert.deepEqual(await api.getPaymentDocument(id), { document });
  assert.ok(Buffer.from(await api.paymentDocumentProof(id)).includes(document));
});

test("signers are set once", async () => {
  const { name } = await api.createCustomer({ name: "ts?signers", currency: "GBP" });
  const signers = { keys: ["58" + "66".repeat(31)], threshold: 1 };
  const order = { action: "set", version: 0, signers } as const;
  assert.equal((await api.dryRunSigners(name, order)).signing_hash.length, 64);
  const changed = await (await serve(loseReply, forward)).client.changeSigners(name, order);
  assert.deepEqual(changed, { version: 1, signers });
  assert.deepEqual(await api.getSigners(name), changed);
});

test("outcomes are distinct", async () => {
  const { order, topUp, has } = await market("ts/outcomes");
  const paid = await api.pay("é €", order(250n));
  assert.equal((await api.getPayment(paid.id)).amount, 250n);
  assert.deepEqual(await api.payAll([["é €", order(250n)]]), [{ ...paid, replayed: true }]);
  await assert.rejects(api.pay("é €", order(251n)), sdk.NotAcceptedError);
  await assert.rejects(api.pay("b", order(1_000_000n)), { name: "RefusedError", code: "insufficient_funds" });
  await assert.rejects(api.pay("", order(1n)), TypeError);
  await assert.rejects(api.pay("c", order(2.5 as unknown as bigint)), TypeError);
  const pending = await serve((reply) => reply.writeHead(202).end('{"id": "1", "status": "pending"}'));
  await assert.rejects(pending.client.pay("d", order(1n)), sdk.PendingError);
  await topUp(2n ** 53n + 1n);
  await has(2n ** 53n + 9_751n);
});

test("repetitions pay once", async () => {
  const { order, has } = await market("ts/repetitions");
  const { client, seen } = await serve(fail(429), loseReply, fail(409), fail(504), forward);
  assert.equal((await client.pay("a", order(250n))).replayed, true);
  assert.equal(seen.map((it) => it.headers["idempotency-key"]).join(""), "aaaaa");
  await has(9_750n);
});

test("doubt ends as unknown", async () => {
  const { order, batch } = await market("ts/doubt");
  for (const steps of [[fail(503)], [() => "no reply"], [loseReply, fail(401)]]) {
    const client = async () => new sdk.Client((await serve(...steps)).url, API_KEY, { deadlineMs: 500 });
    await assert.rejects((await client()).pay("a", order(1n)), sdk.UnknownError);
    assert.ok((await (await client()).payAll(batch(1n)))[0] instanceof sdk.UnknownError);
  }
});

test("no redirect is followed", async () => {
  const { client, seen } = await serve((reply) => reply.writeHead(302, { location: "/elsewhere" }).end());
  await assert.rejects(client.getCustomer("a"), sdk.UnknownError);
  assert.equal(seen.length, 1);
});

test("a batch repeats only undecided payments", async () => {
  const { batch, has } = await market("ts/batch");
  const hide: Step = async (reply, request) => {
    const { results } = (await (await request.toGateway()).json()) as sdk.BatchResults;
    results[0] = results[3] = { status: 504, problem: problem(504) };
    reply.writeHead(207).end(JSON.stringify({ results }));
  };
  const { client, seen } = await serve(hide, forward);
  const results = await client.payAll(batch(1n, 1_000_000n, 3n, 4n));
  assert.deepEqual(results.map((it) => (it instanceof Error ? it.outcome : it.amount)), [1n, "refused", 3n, 4n]);
  assert.deepEqual((JSON.parse(seen[1]!.body) as sdk.NewPayment[]).map((it) => it.idempotency_key), ["1", "4"]);
  await has(9_992n);
});

test("a webhook replies to a message", async () => {
  const message = { to: "1", topic: "ts", text: "hello" };
  await assert.rejects(api.sendMessage(message), /subscribes/);
  const { url } = await serve((reply, { headers, body }) =>
    reply.end(sdk.verifyMessageWebhook(secret!, headers, body).data.text!.toUpperCase()),
  );
  const { id, secret } = await api.createWebhook({ url, topics: ["ts"] });
  let replied: sdk.RepliedMessage | undefined;
  for (const deadline = Date.now() + 60_000; !replied; ) {
    replied = await api.sendMessage(message).catch((error: unknown) => {
      if (error instanceof sdk.NotAcceptedError && Date.now() < deadline) return undefined;
      throw error;
    });
  }
  await api.deleteWebhook(id);
  assert.deepEqual([replied.reply.text, replied.message.id.length], ["HELLO", 32]);
});

test("only a matching name is paid", async () => {
  const { name, currency } = await market("ts/address");
  await api.createCustomer({ name: "ts-bob", currency, display_name: "Roberta Miller" });
  const check = await api.checkPayee({ to: "ts-bob*1", payee_name: "Robert Miller" });
  assert.deepEqual([check.result, check.name], ["close_match", "Roberta Miller"]);
  const payment = { payer: name, to: "ts-bob*1", amount: 9n, currency };
  await assert.rejects(api.pay("a", { ...payment, payee_name: "Jo Smith" }), { code: "payee_not_matched" });
  assert.equal((await api.pay("a", { ...payment, payee_name: "Roberta Miller" })).amount, 9n);
});

test("holds, splits and refunds", async () => {
  const { name, currency, order, has } = await market("ts/holds");
  const other = await api.createMerchant({ name: "ts-other", currency });
  const hold = { ...order(800n), seconds: 60 };
  const split = { payer: name, currency, legs: [{ payee: name, amount: 90n }, { payee: other.id, amount: 10n }] };
  assert.equal((await api.dryRun("a", order(1_000_000n))).is_covered, false);
  assert.ok((await api.dryRunHold("a", hold)).is_covered && (await api.dryRunSplit("d", split)).is_covered);
  const held = await api.hold("a", hold);
  const paid = await api.capture("b", held.id, { amount: 500n, currency });
  assert.equal((await api.getHold(held.id)).remaining, 300n);
  const voided = await api.void("c", held.id, { customer: name });
  assert.deepEqual([voided.status, voided.void_of, voided.released], ["voided", held.id, 300n]);
  const again = await api.hold("a", hold);
  assert.deepEqual([again.is_open, again.remaining], [false, 0n]);
  const { id, legs } = await api.split("d", split);
  assert.deepEqual(legs.map((it) => it.amount), [90n, 10n]);
  await has(9_400n);
  const leg = await api.refund("f", { payment: id, amount: 90n, currency });
  assert.deepEqual(leg.other_legs, [{ id: legs[1]!.id, payee: other.id, amount: 10n }]);
  assert.equal((await api.dryRunRefund("e", { payment: paid.id })).payer_type, "merchant");
  assert.equal((await api.refund("e", { payment: paid.id, amount: 100n, currency })).refund_of, paid.id);
});

test("an escrow ends with the signatures of its dry runs", async () => {
  const { currency, order, has } = await market("ts/escrow");
  const { publicKey, privateKey } = generateKeyPairSync("ed25519");
  const key = publicKey.export({ type: "spki", format: "der" }).subarray(-32).toString("hex");
  const approve = ({ approval_hash, approval_expires_ms }: sdk.DryRun) => {
    const signature = sign(null, Buffer.from(approval_hash!, "hex"), privateKey).toString("hex");
    return { approval: { expires_ms: approval_expires_ms!, signatures: [{ key, signature }] } };
  };
  const { id } = await api.hold("a", { ...order(800n), seconds: 600, escrow: { threshold: 1, keys: [key] } });
  const part = { amount: 500n, currency };
  await assert.rejects(api.capture("b", id, part), { code: "approval_missing" });
  await api.capture("b", id, { ...part, ...approve(await api.dryRunCapture("b", id, part)) });
  await api.void("c", id, {}, approve(await api.dryRunVoid("c", id)));
  await has(9_500n);
});

test("a tip on credit is reversed once", async () => {
  const { name, currency, has } = await market("ts/credit");
  const [payer, payee] = [{ customer: name }, { merchant: name }];
  await api.setCreditLine({ account: payer, lender: name, limit: 500n, currency });
  const fare = { label: "fare", payer, payee, amount: 10_000n };
  const ride = { account: payer, currency, legs: [fare, { ...fare, label: "tip", amount: 300n, credit: true }] };
  assert.equal((await api.dryRunTransaction("a", ride)).refusal, undefined);
  const { id, time } = await (await serve(loseReply, forward)).client.transact("a", ride);
  const line = await api.writeOff({ account: payer, amount: 100n, written_off_before: 0n, currency });
  assert.deepEqual([line.limit, line.debt, line.written_off], [500n, 200n, 100n]);
  const tip = { legs: [{ label: "tip" }] };
  assert.equal((await api.dryRunReversal("b", id, tip)).refusal, undefined);
  await (await serve(loseReply, forward)).client.reverse("b", id, tip);
  assert.deepEqual((await api.getTransaction(id)).legs.map((it) => it.amount_refunded), [0n, 300n]);
  await has(100n);
  const before = await api.getCustomerBalance(name, { at: time });
  assert.deepEqual([before.balance, before.debt], [10_000n, 0n]);
  assert.equal((await api.getMerchantBalance(name, { at: "2020-03-31" })).balance, 0n);
});

test("errors name the field and the first payment", async () => {
  const { name, order } = await market("ts/errors");
  const { id } = await api.pay("a", order(1n));
  await assert.rejects(api.pay("b", { ...order(1n), payee: "nobody" }), { field: "payee", message: /field `payee`/ });
  await assert.rejects(api.pay("a", order(2n)), { field: undefined, message: new RegExp(id) });
  assert.equal((await api.getIdempotencyKey({ key: "a", payer: name })).id, id);
});

test("a merchant withdraws", async () => {
  const { name, currency, has } = await market("ts/withdrawal");
  await api.pay(name, { kind: "issue", payee: name, payee_type: "merchant", amount: 70n, currency });
  const { available, float } = await api.getMerchant(name);
  assert.deepEqual([available, float], [70n, 0n]);
  const paid = await api.pay("b", { kind: "redeem", payer: name, payer_type: "merchant", amount: available, currency });
  assert.deepEqual([paid.payer_type, paid.movement], ["merchant", "withdrawal"]);
  await has(10_000n);
});

test("lists and statements", async () => {
  const { name, batch } = await market("ts/lists");
  await api.payAll(batch(1n, 2n, 3n));
  assert.deepEqual((await take(api.payments({ merchant: name, limit: 2 }))).map((it) => it.amount), [3n, 2n, 1n]);
  assert.match(Buffer.from(await api.statement(name, { format: "csv" })).toString(), /closing_balance.*,6,/);
  assert.equal((await api.getMerchant(name)).balance, 6n);
  assert.ok((await take(api.merchants({ limit: 2 }))).some((it) => it.name === name));
});

test("a stream goes on after a broken event", { timeout: 60_000 }, async () => {
  const { name: merchant, batch } = await market("ts/stream");
  const { cursor: after } = await api.eventPage({ merchant, from: "now" });
  await api.payAll(batch(1n, 2n, 3n));
  const { client, seen } = await serve(breakSecondEvent, fail(503), breakSecondEvent);
  const events = await take(client.streamEvents({ merchant, after }), 2);
  assert.equal(seen[2]?.headers["last-event-id"], events[0]?.cursor);
  events.push(...(await take(api.streamEvents({ merchant, after: events[1]?.cursor }), 1)));
  assert.deepEqual(events.map((it) => it.data.amount), [1n, 2n, 3n]);
  assert.deepEqual((await api.eventPage({ merchant, after })).data, events);
  await assert.rejects(take(api.streamEvents({ merchant: "nobody" })), sdk.NotAcceptedError);
  await assert.rejects(take(api.streamEvents({ merchant }, AbortSignal.timeout(200))), { name: "TimeoutError" });
});

test("webhooks are verified", async () => {
  const { name, order } = await market("ts/webhooks");
  const arrivals = new EventEmitter();
  const { url } = await serve((reply, request) => reply.writeHead(204).end(() => arrivals.emit("request", request)));
  const after = async (work: () => Promise<unknown>) => {
    const timer = setTimeout(() => arrivals.emit("error", new Error("no delivery")), 30_000);
    const [[request]] = await Promise.all([once(arrivals, "request") as Promise<[Seen]>, work()]);
    clearTimeout(timer);
    return request;
  };
  const { id, secret, cursor } = await api.createWebhook({ url, merchant: name });
  const { headers, body } = await after(() => api.pay("a", order(250n)));
  assert.equal(sdk.verifyWebhook(secret!, headers, Buffer.from(body)).data.amount, 250n);
  assert.throws(() => sdk.verifyWebhook(secret!, headers, `${body} `), sdk.SignatureError);
  assert.throws(() => sdk.verifyWebhook(secret!, new Headers(), body), sdk.SignatureError);
  assert.throws(() => sdk.verifyWebhook(secret!, headers, body, { toleranceSeconds: 0 }), /too far/);
  assert.equal((await after(() => api.replayWebhook(id, { after: cursor }))).body, body);
  assert.equal((await take(api.deliveries(id)))[0]?.status, 204);
  assert.deepEqual((await take(api.webhooks())).map((it) => it.id), [id]);
  await api.deleteWebhook(id);
  await assert.rejects(api.getWebhook(id), sdk.NotAcceptedError);
});

test("wires, windows and a supply", async () => {
  const [currency, { cursor }] = ["NOK", await api.clearingEventPage({ from: "now" })];
  const { wire } = await api.confirmWire({ key: "881", currency, member: "1", purpose: "add_cover", amount: 500n });
  assert.deepEqual((await take(api.streamClearingEvents({ after: cursor }), 1))[0]?.data.wire, wire);
  assert.equal((await take(api.positions({ currency })))[0]?.cover, 500n);
  assert.equal((await api.getHeadroom({ currency })).headroom, 500n);
  for (const number of [1, 2, 2]) assert.equal((await api.closeWindow(currency, number)).lines[0]?.net, 0n);
  assert.equal((await take(api.schemes()))[1]?.open_window, 3);
  const windows = [await api.releaseWindow(currency, 2), await api.getWindow(currency, 1)];
  assert.deepEqual(await take(api.windows({ currency, limit: 1 })), windows);
  assert.match(Buffer.from(await api.windowFile(currency, 1, "csv")).toString(), /^1,NOK,/m);
  for (const proof of [await api.windowProof(currency, 1), await api.supplyProof("SEK")]) {
    assert.match(Buffer.from(proof).toString(), /^\{"clearing"/);
  }
  await api.createCustomer({ name: "ts/crowns", currency: "SEK" });
  const amount = (await api.getSupply("SEK")).supply_max + 1n;
  const issue = api.pay("crowns", { kind: "issue", payee: "ts/crowns", amount, currency: "SEK" });
  await assert.rejects(issue, { outcome: "not_accepted", code: "no_headroom" });
});

test("a policy refuses and charges the customers with its tag", async () => {
  const { name, order, has } = await market("ts-wallet");
  const text = `[[rule]]
name = "basic"
when = { payer_tags = "ts", payer_level = 0, currency = "GBP", paid_today_above = "5.00" }
then = "refuse"
[[rule]]
name = "fee"
when = { payer_tags = "ts", currency = "GBP" }
then.fee = { to = "ts-wallet", fixed = "0.10" }`;
  const wrong = api.publishPolicy(name, text.replace("payer_level", "level"));
  await assert.rejects(wrong, (it: sdk.TributaryError) => it.problem?.mistakes?.[0]?.line === 3);
  assert.deepEqual([await api.publishPolicy(name, text)], await take(api.policyVersions(name)));
  assert.deepEqual((await api.releasePolicy(name, { version: 1 })).release, { version: 1 });
  assert.deepEqual((await api.changeTags(name, { add: ["ts"] })).tags, ["ts"]);
  const payment = { ...order(600n), fee_max: 10n };
  await assert.rejects(api.pay("a", payment), (it: sdk.TributaryError) => it.problem?.rule?.name === "basic");
  assert.equal((await api.setLevel(name, { level: 1 })).level, 1);
  const paid = await api.pay("b", payment);
  assert.equal(paid.fees?.[0]?.amount, 10n);
  await has(9_390n);
  const { totals, policies } = await api.getCustomerCompliance(name);
  assert.equal(totals?.paid_today, 610n);
  assert.deepEqual((await api.getPaymentPolicies(paid.id)).payer, policies);
  await api.withdrawPolicy(name);
  assert.equal((await take(api.policies())).find((it) => it.name === name)?.release, undefined);
  assert.equal((await take(api.policyReleases(name))).length, 2);

  const block = { regulator: "none", id: "1", customer: name, measure: "block", document: "ab".repeat(32) } as const;
  await assert.rejects(api.dryRunOrder(block), /no regulator/);
  await assert.rejects(api.submitOrder({ ...block, expires_ms: 1 }), /no regulator/);
  assert.deepEqual(await take(api.orders({ customer: name })), []);
  await assert.rejects(api.orderProof(paid.id, paid.payer), /no such order/);
});

test("a marketplace keeps its words, takes a fee, refunds and withdraws", async () => {
  const [name, currency, metadata] = ["ts-place", "GBP", { net: "007", paid: "yes" }];
  const { order } = await market(name);
  const fees = (await api.createMerchant({ name: "ts-fees", currency })).id;
  const held = (await api.hold("a", { ...order(80n), seconds: 600 })).id;
  const { id } = await api.capture("b", held, { metadata, amount: 72n, currency, legs: [{ payee: fees, amount: 8n }] });
  assert.deepEqual((await api.getPayment(id)).metadata, metadata);
  assert.equal((await api.getHold(held)).captured, 80n);
  assert.equal((await api.refundSplit(id)).status, "refunded");
  assert.equal((await api.getSplit(id)).amount_refunded, 80n);
  await api.erasePaymentTexts(id);
  assert.equal((await api.getPayment(id)).metadata, undefined);
  const withdrawal = (await api.withdraw("c", { customer: name, amount: 5n, currency })).id;
  assert.equal((await api.markWithdrawalSent(withdrawal)).state, "sent");
  assert.equal((await api.returnWithdrawal(withdrawal)).state, "returned");
  assert.equal((await api.freezeCustomer(name)).status, "frozen");
  assert.equal((await api.getCustomer(name)).balance, 10_000n);

  const { url, seen } = await serve((reply) => reply.writeHead(204).end());
  const webhook = (await api.createWebhook({ url, merchant: name, batch_size: 9 })).id;
  const { secret } = await api.rotateWebhookSecret(webhook);
  await api.testWebhook(webhook);
  assert.equal(sdk.verifyWebhookBatch(secret!, seen[0]!.headers, seen[0]!.body)[0]?.type, "webhook.test");
  await api.deleteWebhook(webhook);
});

test("each request of a compliance officer reaches its queue", async () => {
  const [hit, alert] = [`hit_${"0".repeat(24)}`, `alert_${"0".repeat(24)}`];
  assert.equal((await api.screeningHits({ state: "open" }).next()).done, true);
  assert.equal((await api.alerts({ after: "alerts_0" }).next()).done, true);
  await assert.rejects(api.getScreeningHit(hit), /no hit/);
  await assert.rejects(api.decideScreeningHit(hit, { state: "dismissed", reason: "another person" }), /no hit/);
  await assert.rejects(api.getAlert(alert), /no alert/);
  await assert.rejects(api.closeAlert(alert, { reason: "a mule", block: true }), /no alert/);
});

test("a key pays one quote, and a lack of float is not repeated", { timeout: 240_000 }, async () => {
  const { name, has } = await market("ts-fx");
  const shop = (await api.createMerchant({ name: "ts-fx-eur", currency: "EUR" })).id;
  while (!(await api.rates({ from: "GBP" })).data.length) await sleep(100);
  const asked = { payer: name, payee: shop, receive_amount: 2_000n };
  const { quote, send_amount } = await api.quote(asked);
  assert.equal((await api.dryRunExchange("a", { quote })).is_covered, true);
  const { id, legs } = await api.exchange("a", { quote });
  assert.deepEqual([send_amount, ...legs.map((it) => it.amount)], [1_607n, 1_607n, 2_000n]);
  await assert.rejects(
    api.exchange("a", { quote: (await api.quote(asked)).quote }),
    (error) => error instanceof sdk.NotAcceptedError && error.problem?.first_exchange?.id === id,
  );
  assert.equal((await api.getExchange(id)).amount_refunded, 0n);
  await has(8_393n);

  // Nothing has given this merchant money.
  const poor = (await api.createMerchant({ name: "ts-fx-poor", currency: "EUR" })).id;
  const payout = await api.quote({ payer: poor, payee: name, send_amount: 100n });
  await assert.rejects(api.exchange("b", { quote: payout.quote }), { name: "NotAcceptedError", code: "float_too_low" });
});
