// One method for each request.
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { errorOf, NotAcceptedError, PendingError, TributaryError, UnknownError } from "./errors.js";
import { Call, checkedKey, decode, isUndecided, target, UndecidedError } from "./transport.js";
const RECONNECT_MS = 1_000;
/**
 * A call repeats its request for up to `deadlineMs`. A method that moves money resolves only if it
 * is done. Otherwise it throws `PendingError`, `RefusedError`, `NotAcceptedError` or `UnknownError`.
 */
export class Client {
    #call;
    constructor(url, apiKey, { deadlineMs = 60_000, final = false } = {}) {
        if (!/^https?:\/\//.test(url))
            throw new TypeError("the URL must begin with https:// or http://");
        this.#call = (signal) => new Call(url.replace(/\/$/, ""), apiKey, deadlineMs, signal, final);
    }
    async pay(key, payment) {
        return this.#move(target("POST /v1/payments"), key, payment);
    }
    /**
     * Up to 8,192 pairs of key and payment. Each result is what `pay` would return or throw. Only
     * undecided payments are repeated, so these can execute after later ones.
     */
    async payAll(payments) {
        const keyed = Array.from(payments, ([key, it]) => ({ ...it, idempotency_key: checkedKey(key) }));
        const [left, doubtful, call] = [new Map(keyed.entries()), new Set(), this.#call()];
        const results = [];
        const attempt = async () => {
            const reply = await call.json({ ...target("POST /v1/payments"), body: [...left.values()] });
            for (const [place, index] of [...left.keys()].entries()) {
                const { status, payment, problem } = reply.results[place];
                if (isUndecided(status, problem)) {
                    results[index] = errorOf(problem, true);
                    if (status !== 429)
                        doubtful.add(index);
                    continue;
                }
                left.delete(index);
                if (payment)
                    results[index] = status === 201 ? payment : new PendingError(payment);
                else
                    results[index] = errorOf(problem, call.mayHaveExecuted || doubtful.has(index));
            }
            if (left.size)
                throw new UndecidedError(`${left.size} payments are undecided`, undefined, 1_000);
        };
        try {
            if (left.size)
                await call.repeat(attempt);
        }
        catch (error) {
            if (!(error instanceof TributaryError))
                throw error;
            if (error instanceof NotAcceptedError && !results.length)
                throw error;
            for (const index of left.keys())
                results[index] ??= new UnknownError(error.message, error.problem);
        }
        return results;
    }
    /** Without `amount` and `currency`, the rest. Of a split, one leg: see `other_legs`. */
    async refund(key, refund) {
        return this.#move(target("POST /v1/refunds"), key, refund);
    }
    async split(key, split) {
        return this.#keyed(target("POST /v1/splits"), key, split);
    }
    /** Books all legs in their order, or none. */
    async transact(key, transaction) {
        return this.#keyed(target("POST /v1/transactions"), key, transaction);
    }
    /** Without `legs`, the rest of every leg. Use another key than the transaction's. */
    async reverse(key, id, reversal = {}, query) {
        return this.#keyed(target("POST /v1/transactions/{id}/reversals", id, query), key, reversal);
    }
    async getTransaction(id, query) {
        return this.#send(target("GET /v1/transactions/{id}", id, query));
    }
    async setCreditLine(line) {
        return this.#send({ ...target("POST /v1/credit-lines"), body: structuredClone(line) });
    }
    /** It needs no key: with the same `written_off_before`, it takes effect once. */
    async writeOff(writeOff) {
        return this.#send({ ...target("POST /v1/credit-lines/write-offs"), body: structuredClone(writeOff) });
    }
    /** The money is reserved, not paid. After a repetition, read `is_open`. */
    async hold(key, hold) {
        return this.#move(target("POST /v1/holds"), key, hold);
    }
    async capture(key, holdId, capture, query) {
        return this.#move(target("POST /v1/holds/{id}/captures", holdId, query), key, capture);
    }
    /** `released` is what the hold had left. `amount` is the hold's full amount. */
    async void(key, holdId, query, body = {}) {
        return this.#move(target("POST /v1/holds/{id}/void", holdId, query), key, body);
    }
    /** Moves nothing, and leaves the key unused. */
    async dryRun(key, payment) {
        return this.#keyed(target("POST /v1/dry-runs"), key, payment);
    }
    async dryRunHold(key, hold) {
        return this.#keyed(target("POST /v1/dry-runs/holds"), key, hold);
    }
    async dryRunSplit(key, split) {
        return this.#keyed(target("POST /v1/dry-runs/splits"), key, split);
    }
    async dryRunRefund(key, refund) {
        return this.#keyed(target("POST /v1/dry-runs/refunds"), key, refund);
    }
    /** Gives the hash that an escrow's keys sign. So does `dryRunVoid`. */
    async dryRunCapture(key, holdId, capture, query) {
        return this.#keyed(target("POST /v1/dry-runs/holds/{id}/captures", holdId, query), key, capture);
    }
    async dryRunVoid(key, holdId, query) {
        return this.#keyed(target("POST /v1/dry-runs/holds/{id}/void", holdId, query), key, {});
    }
    async dryRunTransaction(key, transaction) {
        return this.#keyed(target("POST /v1/dry-runs/transactions"), key, transaction);
    }
    async dryRunReversal(key, id, reversal = {}, query) {
        return this.#keyed(target("POST /v1/dry-runs/transactions/{id}/reversals", id, query), key, reversal);
    }
    /** What dealers publish. Only a quote binds them. */
    async rates(query) {
        return this.#send(target("GET /v1/rates", "", query));
    }
    /** Moves and reserves nothing. Pay it with `exchange` before it `expires`. */
    async quote(quote) {
        return this.#send({ ...target("POST /v1/quotes"), body: quote });
    }
    /** Keep the key for a new quote. If an earlier one has paid, the code is `key_reused`. */
    async exchange(key, exchange) {
        const paid = await this.#keyed(target("POST /v1/exchanges"), key, exchange);
        if (paid.status === "pending")
            throw new PendingError(paid.legs[0]);
        return paid;
    }
    async dryRunExchange(key, exchange) {
        return this.#keyed(target("POST /v1/dry-runs/exchanges"), key, exchange);
    }
    /** By its id or that of any leg. It also returns a pending exchange: read `status`. */
    async getExchange(legId, query) {
        return this.#send(target("GET /v1/exchanges/{id}", legId, query));
    }
    /** Resolves to the reply, which can be a refusal. Without an `id`, the message gets a new one. */
    async sendMessage(message) {
        const id = message.id ?? randomBytes(16).toString("hex");
        return this.#send({ ...target("POST /v1/messages"), body: { ...message, id } });
    }
    /** Read `result`. `pay` makes the same check for a payment with `to` and `payee_name`. */
    async checkPayee(check) {
        return this.#send({ ...target("POST /v1/payee-checks"), body: check });
    }
    async createCustomer(customer) {
        return this.#send({ ...target("POST /v1/customers"), body: customer });
    }
    async getSigners(customer) {
        return this.#send(target("GET /v1/customers/{customer}/signers", customer));
    }
    async changeSigners(customer, order) {
        return this.#send({ ...target("POST /v1/customers/{customer}/signers", customer), body: structuredClone(order) });
    }
    async dryRunSigners(customer, order) {
        const request = target("POST /v1/dry-runs/customers/{customer}/signers", customer);
        return this.#send({ ...request, body: structuredClone(order) });
    }
    async createMerchant(merchant) {
        return this.#send({ ...target("POST /v1/merchants"), body: merchant });
    }
    async getCustomer(customer) {
        return this.#send(target("GET /v1/customers/{customer}", customer));
    }
    async getMerchant(merchant) {
        return this.#send(target("GET /v1/merchants/{merchant}", merchant));
    }
    /** It also returns a pending or refused payment: read `status`. */
    async getPayment(paymentId, query) {
        return this.#send(target("GET /v1/payments/{id}", paymentId, query));
    }
    async getHold(holdId, query) {
        return this.#send(target("GET /v1/holds/{id}", holdId, query));
    }
    /** The first request with a key. `UnknownError` with the code `not_seen` if none is kept. */
    async getIdempotencyKey(query) {
        return this.#send(target("GET /v1/idempotency-keys", "", query));
    }
    /** Newest first, through all pages. `limit` is the size of a page. */
    payments(query) {
        return this.#list(target("GET /v1/payments", "", query));
    }
    merchants(query) {
        return this.#list(target("GET /v1/merchants", "", query));
    }
    /** The whole file. */
    async statement(merchant, query) {
        return this.#file(target("GET /v1/merchants/{merchant}/statement", merchant, query));
    }
    /** Balance and debt at a past time. */
    async getCustomerBalance(customer, query) {
        return this.#send(target("GET /v1/customers/{customer}/balance", customer, query));
    }
    /** Balance and debt at a past time. */
    async getMerchantBalance(merchant, query) {
        return this.#send(target("GET /v1/merchants/{merchant}/balance", merchant, query));
    }
    /** What is left of all legs. It needs no key, and is not atomic: read `status`. */
    async refundSplit(splitId, texts = {}, query) {
        return this.#send({ ...target("POST /v1/splits/{id}/refunds", splitId, query), body: structuredClone(texts) });
    }
    async getSplit(splitId, query) {
        return this.#send(target("GET /v1/splits/{id}", splitId, query));
    }
    async getRefunds(paymentId, query) {
        return this.#send(target("GET /v1/payments/{id}/refunds", paymentId, query));
    }
    /** One page. Its `index` says how far an answer from the index reaches. */
    async paymentPage(query) {
        return this.#send(target("GET /v1/payments", "", query));
    }
    holds(query) {
        return this.#list(target("GET /v1/holds", "", query));
    }
    async holdPage(query) {
        return this.#send(target("GET /v1/holds", "", query));
    }
    async erasePaymentTexts(paymentId) {
        await this.#file(target("DELETE /v1/payments/{id}/texts", paymentId));
    }
    /** Use a key only once for an account. The later steps need none. */
    async withdraw(key, withdrawal) {
        return this.#keyed(target("POST /v1/withdrawals"), key, withdrawal);
    }
    async dryRunWithdrawal(key, withdrawal) {
        return this.#keyed(target("POST /v1/dry-runs/withdrawals"), key, withdrawal);
    }
    /** Give the bank its order only if `replayed` is false. Otherwise ask the bank first. */
    async markWithdrawalSent(withdrawalId, transfer = {}) {
        return this.#send({ ...target("POST /v1/withdrawals/{id}/sent", withdrawalId), body: structuredClone(transfer) });
    }
    async returnWithdrawal(withdrawalId, texts = {}, query) {
        return this.#send({ ...target("POST /v1/withdrawals/{id}/return", withdrawalId, query), body: structuredClone(texts) });
    }
    /** Books again what a restore of the cluster has lost. */
    async rebookWithdrawal(withdrawalId) {
        return this.#send(target("POST /v1/withdrawals/{id}/rebook", withdrawalId));
    }
    async getWithdrawal(withdrawalId) {
        return this.#send(target("GET /v1/withdrawals/{id}", withdrawalId));
    }
    withdrawals(query) {
        return this.#list(target("GET /v1/withdrawals", "", query));
    }
    customers(query) {
        return this.#list(target("GET /v1/customers", "", query));
    }
    async customerStatement(customer, query) {
        return this.#file(target("GET /v1/customers/{customer}/statement", customer, query));
    }
    async eraseCustomerPaymentTexts(customer) {
        await this.#file(target("DELETE /v1/customers/{customer}/payment-texts", customer));
    }
    async updateCustomer(customer, update) {
        return this.#send({ ...target("POST /v1/customers/{customer}", customer), body: structuredClone(update) });
    }
    async freezeCustomer(customer) {
        return this.#send(target("POST /v1/customers/{customer}/freeze", customer));
    }
    async unfreezeCustomer(customer) {
        return this.#send(target("POST /v1/customers/{customer}/unfreeze", customer));
    }
    async closeCustomer(customer) {
        return this.#send(target("POST /v1/customers/{customer}/close", customer));
    }
    async eraseCustomerTexts(customer) {
        await this.#file(target("DELETE /v1/customers/{customer}/texts", customer));
    }
    async updateMerchant(merchant, update) {
        return this.#send({ ...target("POST /v1/merchants/{merchant}", merchant), body: structuredClone(update) });
    }
    async freezeMerchant(merchant) {
        return this.#send(target("POST /v1/merchants/{merchant}/freeze", merchant));
    }
    async unfreezeMerchant(merchant) {
        return this.#send(target("POST /v1/merchants/{merchant}/unfreeze", merchant));
    }
    async closeMerchant(merchant) {
        return this.#send(target("POST /v1/merchants/{merchant}/close", merchant));
    }
    async eraseMerchantTexts(merchant) {
        await this.#file(target("DELETE /v1/merchants/{merchant}/texts", merchant));
    }
    async eraseMerchantPaymentTexts(merchant) {
        await this.#file(target("DELETE /v1/merchants/{merchant}/payment-texts", merchant));
    }
    async setFloat(merchant, marks) {
        return this.#send({ ...target("POST /v1/merchants/{merchant}/float", merchant), body: structuredClone(marks) });
    }
    /** Only this reply has the `key`. The request is not repeated. */
    async createMerchantKey(merchant, rights) {
        const request = target("POST /v1/merchants/{merchant}/keys", merchant);
        return this.#send({ ...request, body: structuredClone(rights) }, false);
    }
    merchantKeys(merchant, query) {
        return this.#list(target("GET /v1/merchants/{merchant}/keys", merchant, query));
    }
    apiKeys(query) {
        return this.#list(target("GET /v1/api-keys", "", query));
    }
    async revokeApiKey(keyId, query) {
        return this.#send(target("DELETE /v1/api-keys/{id}", keyId, query), false);
    }
    /** Its level, tags, totals and restrictions. */
    async getCustomerCompliance(customer) {
        return this.#send(target("GET /v1/customers/{customer}/compliance", customer));
    }
    async setLevel(customer, level) {
        return this.#send({ ...target("PUT /v1/customers/{customer}/level", customer), body: structuredClone(level) });
    }
    async changeTags(customer, change) {
        return this.#send({ ...target("POST /v1/customers/{customer}/tags", customer), body: structuredClone(change) });
    }
    /** `text` is TOML. After a `NotAcceptedError`, `problem.mistakes` has the lines. */
    async publishPolicy(name, text) {
        return this.#send({ ...target("POST /v1/policies"), body: { name, text } });
    }
    policies() {
        return this.#list(target("GET /v1/policies"));
    }
    policyVersions(name, query) {
        return this.#list(target("GET /v1/policies/{name}/versions", name, query));
    }
    policyReleases(name, query) {
        return this.#list(target("GET /v1/policies/{name}/releases", name, query));
    }
    /** It replaces the policy's release before it. */
    async releasePolicy(name, release) {
        return this.#send({ ...target("PUT /v1/policies/{name}/release", name), body: structuredClone(release) });
    }
    async withdrawPolicy(name) {
        return this.#send(target("DELETE /v1/policies/{name}/release", name));
    }
    async getPaymentPolicies(paymentId, query) {
        return this.#send(target("GET /v1/payments/{id}/policies", paymentId, query));
    }
    /** Gives the hash that the regulator's keys sign. */
    async dryRunOrder(order) {
        return this.#send({ ...target("POST /v1/dry-runs/orders"), body: structuredClone(order) });
    }
    /** Repeating it changes nothing, so it needs no key. */
    async submitOrder(order) {
        return this.#send({ ...target("POST /v1/orders"), body: structuredClone(order) });
    }
    orders(query) {
        return this.#list(target("GET /v1/orders", "", query));
    }
    /** A file for `tributary proofs verify`. */
    async orderProof(operation, account) {
        return this.#file(target("GET /v1/orders/{operation}/proof", operation, { account }));
    }
    /** Repeating it changes nothing, so it needs no key. The same holds for the next two. */
    async addDocument(document) {
        return this.#send({ ...target("POST /v1/records"), body: structuredClone(document) });
    }
    async confirmDocument(subject, document) {
        return this.#send({ ...target("POST /v1/records/{subject}/confirmations", subject), body: { document } });
    }
    /** This is final. */
    async withdrawDocument(subject, document) {
        return this.#send({ ...target("POST /v1/records/{subject}/withdrawals", subject), body: { document } });
    }
    async getRecord(subject) {
        return this.#send(target("GET /v1/records/{subject}", subject));
    }
    records(query) {
        return this.#list(target("GET /v1/records", "", query));
    }
    /** A file for `tributary proofs verify`. */
    async recordProof(subject) {
        return this.#file(target("GET /v1/records/{subject}/proof", subject));
    }
    async getPaymentDocument(paymentId, query) {
        return this.#send(target("GET /v1/payments/{id}/document", paymentId, query));
    }
    /** A file for `tributary proofs verify`. */
    async paymentDocumentProof(paymentId) {
        return this.#file(target("GET /v1/payments/{id}/document/proof", paymentId));
    }
    /** Oldest first. Give its `cursor` as `after` for the next page. */
    async eventPage(query) {
        return this.#send(target("GET /v1/events", "", query));
    }
    /**
     * Endless. Without `after` or `from`, it begins when the iteration does. It reconnects after the
     * last event. It throws if that fails until the deadline, or if the signal aborts.
     */
    streamEvents(query, signal) {
        return this.#follow(target("GET /v1/events", "", query), signal);
    }
    schemes() {
        return this.#list(target("GET /v1/schemes"));
    }
    positions(query) {
        return this.#list(target("GET /v1/positions", "", query));
    }
    async getHeadroom(query) {
        return this.#send(target("GET /v1/headroom", "", query));
    }
    /** Newest first, through all pages. */
    windows(query) {
        return this.#list(target("GET /v1/windows", "", query));
    }
    async getWindow(currency, number) {
        return this.#send(target("GET /v1/windows/{number}", String(number), { currency }));
    }
    async windowFile(currency, number, format) {
        return this.#file(target("GET /v1/windows/{number}", String(number), { currency, format }));
    }
    /** A file for `tributary proofs verify`. */
    async windowProof(currency, number) {
        return this.#file(target("GET /v1/windows/{number}/proof", String(number), { currency }));
    }
    async getSupply(currency) {
        return this.#send(target("GET /v1/assets/{currency}/supply", currency));
    }
    /** A file for `tributary proofs verify`. */
    async supplyProof(currency) {
        return this.#file(target("GET /v1/assets/{currency}/supply/proof", currency));
    }
    /** For the agent, like the next two. Repeating any of them changes nothing. */
    async confirmWire(wire) {
        return this.#send({ ...target("POST /v1/wires"), body: structuredClone(wire) });
    }
    async closeWindow(currency, number) {
        return this.#send({ ...target("POST /v1/windows"), body: { currency, number } });
    }
    /** Wire a creditor only if its `transfer` is `released` afterwards. */
    async releaseWindow(currency, number) {
        return this.#send({ ...target("POST /v1/windows/{number}/releases", String(number)), body: { currency } });
    }
    async clearingEventPage(query) {
        return this.#send(target("GET /v1/clearing-events", "", query));
    }
    /** As `streamEvents`. */
    streamClearingEvents(query, signal) {
        return this.#follow(target("GET /v1/clearing-events", "", query), signal);
    }
    /** Newest first, through all pages. */
    screeningHits(query) {
        return this.#list(target("GET /v1/screening-hits", "", query));
    }
    async getScreeningHit(hitId) {
        return this.#send(target("GET /v1/screening-hits/{id}", hitId));
    }
    async decideScreeningHit(hitId, decision) {
        return this.#send({ ...target("POST /v1/screening-hits/{id}/decisions", hitId), body: structuredClone(decision) });
    }
    /** Through all pages: newest first, or with `after` oldest first. */
    alerts(query) {
        return this.#list(target("GET /v1/alerts", "", query));
    }
    async getAlert(alertId) {
        return this.#send(target("GET /v1/alerts/{id}", alertId));
    }
    /** With `block`, it also freezes the account. */
    async closeAlert(alertId, decision) {
        return this.#send({ ...target("POST /v1/alerts/{id}/decisions", alertId), body: structuredClone(decision) });
    }
    /** Only this reply has the `secret`. It is repeated only with an idempotency key. */
    async createWebhook(webhook, key) {
        return this.#once(target("POST /v1/webhooks"), key, webhook);
    }
    webhooks(query) {
        return this.#list(target("GET /v1/webhooks", "", query));
    }
    async getWebhook(webhookId) {
        return this.#send(target("GET /v1/webhooks/{id}", webhookId));
    }
    deliveries(webhookId, query) {
        return this.#list(target("GET /v1/webhooks/{id}/deliveries", webhookId, query));
    }
    async replayWebhook(webhookId, replay, key) {
        return this.#once(target("POST /v1/webhooks/{id}/replays", webhookId), key, replay);
    }
    /** Only this reply has the new `secret`. The old one signs too, until the overlap ends. */
    async rotateWebhookSecret(webhookId, rotation = {}, key) {
        return this.#once(target("POST /v1/webhooks/{id}/rotations", webhookId), key, rotation);
    }
    async testWebhook(webhookId) {
        return this.#send(target("POST /v1/webhooks/{id}/tests", webhookId), false);
    }
    async deleteWebhook(webhookId) {
        const call = this.#call();
        await call.repeat(() => call.bytes(target("DELETE /v1/webhooks/{id}", webhookId)), false);
    }
    #send(request, isRepeatable = true) {
        const call = this.#call();
        return call.repeat(() => call.json(request), isRepeatable);
    }
    #file(request) {
        const call = this.#call();
        return call.repeat(() => call.bytes(request));
    }
    #keyed(request, key, body) {
        // The caller may change its object while the request is repeated.
        return this.#send({ ...request, body: structuredClone(body), headers: { "idempotency-key": checkedKey(key) } });
    }
    /** It takes effect once: by its key, or because it is not repeated. */
    #once(request, key, body) {
        return key === undefined ? this.#send({ ...request, body }, false) : this.#keyed(request, key, body);
    }
    async #move(request, key, body) {
        const payment = await this.#keyed(request, key, body);
        if (payment.status === "pending")
            throw new PendingError(payment);
        return payment;
    }
    async *#follow(request, signal) {
        const headers = { accept: "text/event-stream" };
        for (;;) {
            try {
                for await (const frame of frames(this.#call(signal), { ...request, headers })) {
                    const [id, data] = [/^id: ?(.*)$/m.exec(frame)?.[1], /(?:^|\n)data: ?([^\n]*)/.exec(frame)?.[1]];
                    if (data)
                        yield decode(data);
                    if (id)
                        headers["last-event-id"] = id;
                }
            }
            catch (error) {
                if (!(error instanceof UndecidedError))
                    throw error;
            }
            await sleep(RECONNECT_MS, undefined, { signal });
        }
    }
    async *#list(request) {
        for (let path = request.path; path;) {
            const page = await this.#send({ ...request, path });
            yield* page.data;
            path = page.next;
        }
    }
}
/** The complete frames of one connection. */
async function* frames(call, request) {
    const [parts, first] = await call.repeat(async () => {
        const parts = call.parts(request);
        return [parts, await parts.next()];
    });
    const decoder = new TextDecoder();
    try {
        for (let part = first, rest = ""; !part.done; part = await parts.next()) {
            const complete = (rest + decoder.decode(part.value, { stream: true })).split("\n\n");
            rest = complete.pop() ?? "";
            yield* complete;
        }
    }
    finally {
        await parts.return();
    }
}
