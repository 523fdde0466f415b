// One method for each request.

import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

import { errorOf, NotAcceptedError, PendingError, TributaryError, UnknownError } from "./errors.js";
import type * as m from "./models.js";
import { Call, checkedKey, decode, isUndecided, type Request, target, UndecidedError } from "./transport.js";

const RECONNECT_MS = 1_000;

/**
 * A call repeats its request for up to `deadlineMs`. A method that moves money resolves only if it
 * is done. Otherwise it throws `PendingError`, `RefusedError`, `NotAcceptedError` or `UnknownError`.
 */
export class Client {
  readonly #call: (signal?: AbortSignal) => Call;

  constructor(url: string, apiKey: string, { deadlineMs = 60_000, final = false } = {}) {
    if (!/^https?:\/\//.test(url)) throw new TypeError("the URL must begin with https:// or http://");
    this.#call = (signal) => new Call(url.replace(/\/$/, ""), apiKey, deadlineMs, signal, final);
  }

  async pay(key: string, payment: m.NewPayment): Promise<m.Payment> {
    return this.#move(target("POST /v1/payments"), key, payment);
  }

  /**
   * Up to 8,192 pairs of key and payment. Each result is what `pay` would return or throw. Only
   * undecided payments are repeated, so these can execute after later ones.
   */
  async payAll(payments: Iterable<readonly [string, m.NewPayment]>): Promise<(m.Payment | TributaryError)[]> {
    const keyed = Array.from(payments, ([key, it]) => ({ ...it, idempotency_key: checkedKey(key) }));
    const [left, doubtful, call] = [new Map(keyed.entries()), new Set<number>(), this.#call()];
    const results: (m.Payment | TributaryError)[] = [];
    const attempt = async () => {
      const reply = await call.json<m.BatchResults>({ ...target("POST /v1/payments"), body: [...left.values()] });
      for (const [place, index] of [...left.keys()].entries()) {
        const { status, payment, problem } = reply.results[place]!;
        if (isUndecided(status, problem)) {
          results[index] = errorOf(problem!, true);
          if (status !== 429) doubtful.add(index);
          continue;
        }
        left.delete(index);
        if (payment) results[index] = status === 201 ? payment : new PendingError(payment);
        else results[index] = errorOf(problem!, call.mayHaveExecuted || doubtful.has(index));
      }
      if (left.size) throw new UndecidedError(`${left.size} payments are undecided`, undefined, 1_000);
    };
    try {
      if (left.size) await call.repeat(attempt);
    } catch (error) {
      if (!(error instanceof TributaryError)) throw error;
      if (error instanceof NotAcceptedError && !results.length) throw error;
      for (const index of left.keys()) results[index] ??= new UnknownError(error.message, error.problem);
    }
    return results;
  }

  /** Without `amount` and `currency`, the rest. Of a split, one leg: see `other_legs`. */
  async refund(key: string, refund: m.NewRefund): Promise<m.Payment> {
    return this.#move(target("POST /v1/refunds"), key, refund);
  }

  async split(key: string, split: m.NewSplit): Promise<m.Split> {
    return this.#keyed(target("POST /v1/splits"), key, split);
  }

  /** Books all legs in their order, or none. */
  async transact(key: string, transaction: m.NewTransaction): Promise<m.Transaction> {
    return this.#keyed(target("POST /v1/transactions"), key, transaction);
  }

  /** Without `legs`, the rest of every leg. Use another key than the transaction's. */
  async reverse(key: string, id: string, reversal: m.NewReversal = {}, query?: m.CreateReversalQuery): Promise<m.Transaction> {
    return this.#keyed(target("POST /v1/transactions/{id}/reversals", id, query), key, reversal);
  }

  async getTransaction(id: string, query?: m.GetTransactionQuery): Promise<m.Transaction> {
    return this.#send(target("GET /v1/transactions/{id}", id, query));
  }

  async setCreditLine(line: m.NewCreditLine): Promise<m.CreditLine> {
    return this.#send({ ...target("POST /v1/credit-lines"), body: structuredClone(line) });
  }

  /** It needs no key: with the same `written_off_before`, it takes effect once. */
  async writeOff(writeOff: m.NewWriteOff): Promise<m.CreditLine> {
    return this.#send({ ...target("POST /v1/credit-lines/write-offs"), body: structuredClone(writeOff) });
  }

  /** The money is reserved, not paid. After a repetition, read `is_open`. */
  async hold(key: string, hold: m.NewHold): Promise<m.Payment> {
    return this.#move(target("POST /v1/holds"), key, hold);
  }

  async capture(key: string, holdId: string, capture: m.NewCapture, query?: m.CaptureHoldQuery): Promise<m.Payment> {
    return this.#move(target("POST /v1/holds/{id}/captures", holdId, query), key, capture);
  }

  /** `released` is what the hold had left. `amount` is the hold's full amount. */
  async void(key: string, holdId: string, query?: m.VoidHoldQuery, body: m.NewVoid = {}): Promise<m.Payment> {
    return this.#move(target("POST /v1/holds/{id}/void", holdId, query), key, body);
  }

  /** Moves nothing, and leaves the key unused. */
  async dryRun(key: string, payment: m.NewPayment): Promise<m.DryRun> {
    return this.#keyed(target("POST /v1/dry-runs"), key, payment);
  }

  async dryRunHold(key: string, hold: m.NewHold): Promise<m.DryRun> {
    return this.#keyed(target("POST /v1/dry-runs/holds"), key, hold);
  }

  async dryRunSplit(key: string, split: m.NewSplit): Promise<m.DryRun> {
    return this.#keyed(target("POST /v1/dry-runs/splits"), key, split);
  }

  async dryRunRefund(key: string, refund: m.NewRefund): Promise<m.DryRun> {
    return this.#keyed(target("POST /v1/dry-runs/refunds"), key, refund);
  }

  /** Gives the hash that an escrow's keys sign. So does `dryRunVoid`. */
  async dryRunCapture(key: string, holdId: string, capture: m.NewCapture, query?: m.CaptureHoldQuery): Promise<m.DryRun> {
    return this.#keyed(target("POST /v1/dry-runs/holds/{id}/captures", holdId, query), key, capture);
  }

  async dryRunVoid(key: string, holdId: string, query?: m.VoidHoldQuery): Promise<m.DryRun> {
    return this.#keyed(target("POST /v1/dry-runs/holds/{id}/void", holdId, query), key, {});
  }

  async dryRunTransaction(key: string, transaction: m.NewTransaction): Promise<m.DryRun> {
    return this.#keyed(target("POST /v1/dry-runs/transactions"), key, transaction);
  }

  async dryRunReversal(key: string, id: string, reversal: m.NewReversal = {}, query?: m.CreateReversalQuery): Promise<m.DryRun> {
    return this.#keyed(target("POST /v1/dry-runs/transactions/{id}/reversals", id, query), key, reversal);
  }

  /** What dealers publish. Only a quote binds them. */
  async rates(query?: m.ListRatesQuery): Promise<m.RateList> {
    return this.#send(target("GET /v1/rates", "", query));
  }

  /** Moves and reserves nothing. Pay it with `exchange` before it `expires`. */
  async quote(quote: m.NewQuote): Promise<m.Quote> {
    return this.#send({ ...target("POST /v1/quotes"), body: quote });
  }

  /** Keep the key for a new quote. If an earlier one has paid, the code is `key_reused`. */
  async exchange(key: string, exchange: m.NewExchange): Promise<m.Exchange> {
    const paid = await this.#keyed<m.Exchange>(target("POST /v1/exchanges"), key, exchange);
    if (paid.status === "pending") throw new PendingError(paid.legs[0]!);
    return paid;
  }

  async dryRunExchange(key: string, exchange: m.NewExchange): Promise<m.DryRun> {
    return this.#keyed(target("POST /v1/dry-runs/exchanges"), key, exchange);
  }

  /** By its id or that of any leg. It also returns a pending exchange: read `status`. */
  async getExchange(legId: string, query?: m.GetExchangeQuery): Promise<m.Exchange> {
    return this.#send(target("GET /v1/exchanges/{id}", legId, query));
  }

  /** Resolves to the reply, which can be a refusal. Without an `id`, the message gets a new one. */
  async sendMessage(message: m.NewMessage): Promise<m.RepliedMessage> {
    const id = message.id ?? randomBytes(16).toString("hex");
    return this.#send({ ...target("POST /v1/messages"), body: { ...message, id } });
  }

  /** Read `result`. `pay` makes the same check for a payment with `to` and `payee_name`. */
  async checkPayee(check: m.NewPayeeCheck): Promise<m.PayeeCheck> {
    return this.#send({ ...target("POST /v1/payee-checks"), body: check });
  }

  async createCustomer(customer: m.NewCustomer): Promise<m.Opened> {
    return this.#send({ ...target("POST /v1/customers"), body: customer });
  }

  async getSigners(customer: string): Promise<m.CustomerSigners> {
    return this.#send(target("GET /v1/customers/{customer}/signers", customer));
  }

  async changeSigners(customer: string, order: m.NewSignersOrder): Promise<m.CustomerSigners> {
    return this.#send({ ...target("POST /v1/customers/{customer}/signers", customer), body: structuredClone(order) });
  }

  async dryRunSigners(customer: string, order: m.NewSignersOrder): Promise<m.SignersDryRun> {
    const request = target("POST /v1/dry-runs/customers/{customer}/signers", customer);
    return this.#send({ ...request, body: structuredClone(order) });
  }

  async createMerchant(merchant: m.NewMerchant): Promise<m.Opened> {
    return this.#send({ ...target("POST /v1/merchants"), body: merchant });
  }

  async getCustomer(customer: string): Promise<m.Customer> {
    return this.#send(target("GET /v1/customers/{customer}", customer));
  }

  async getMerchant(merchant: string): Promise<m.Merchant> {
    return this.#send(target("GET /v1/merchants/{merchant}", merchant));
  }

  /** It also returns a pending or refused payment: read `status`. */
  async getPayment(paymentId: string, query?: m.GetPaymentQuery): Promise<m.Payment> {
    return this.#send(target("GET /v1/payments/{id}", paymentId, query));
  }

  async getHold(holdId: string, query?: m.GetHoldQuery): Promise<m.Hold> {
    return this.#send(target("GET /v1/holds/{id}", holdId, query));
  }

  /** The first request with a key. `UnknownError` with the code `not_seen` if none is kept. */
  async getIdempotencyKey(query: m.GetIdempotencyKeyQuery): Promise<m.KeyUse> {
    return this.#send(target("GET /v1/idempotency-keys", "", query));
  }

  /** Newest first, through all pages. `limit` is the size of a page. */
  payments(query: Omit<m.ListPaymentsQuery, "format">): AsyncGenerator<m.Payment, void> {
    return this.#list(target("GET /v1/payments", "", query));
  }

  merchants(query?: m.ListMerchantsQuery): AsyncGenerator<m.Merchant, void> {
    return this.#list(target("GET /v1/merchants", "", query));
  }

  /** The whole file. */
  async statement(merchant: string, query?: m.GetStatementQuery): Promise<Uint8Array> {
    return this.#file(target("GET /v1/merchants/{merchant}/statement", merchant, query));
  }

  /** Balance and debt at a past time. */
  async getCustomerBalance(customer: string, query: m.GetCustomerBalanceQuery): Promise<m.PastBalance> {
    return this.#send(target("GET /v1/customers/{customer}/balance", customer, query));
  }

  /** Balance and debt at a past time. */
  async getMerchantBalance(merchant: string, query: m.GetMerchantBalanceQuery): Promise<m.PastBalance> {
    return this.#send(target("GET /v1/merchants/{merchant}/balance", merchant, query));
  }

  /** What is left of all legs. It needs no key, and is not atomic: read `status`. */
  async refundSplit(splitId: string, texts: m.Annotation = {}, query?: m.RefundSplitQuery): Promise<m.SplitRefund> {
    return this.#send({ ...target("POST /v1/splits/{id}/refunds", splitId, query), body: structuredClone(texts) });
  }

  async getSplit(splitId: string, query?: m.GetSplitQuery): Promise<m.Split> {
    return this.#send(target("GET /v1/splits/{id}", splitId, query));
  }

  async getRefunds(paymentId: string, query?: m.ListRefundsQuery): Promise<m.RefundList> {
    return this.#send(target("GET /v1/payments/{id}/refunds", paymentId, query));
  }

  /** One page. Its `index` says how far an answer from the index reaches. */
  async paymentPage(query?: m.ListPaymentsQuery): Promise<m.PaymentList> {
    return this.#send(target("GET /v1/payments", "", query));
  }

  holds(query?: m.ListHoldsQuery): AsyncGenerator<m.Hold, void> {
    return this.#list(target("GET /v1/holds", "", query));
  }

  async holdPage(query?: m.ListHoldsQuery): Promise<m.HoldList> {
    return this.#send(target("GET /v1/holds", "", query));
  }

  async erasePaymentTexts(paymentId: string): Promise<void> {
    await this.#file(target("DELETE /v1/payments/{id}/texts", paymentId));
  }

  /** Use a key only once for an account. The later steps need none. */
  async withdraw(key: string, withdrawal: m.NewWithdrawal): Promise<m.Withdrawal> {
    return this.#keyed(target("POST /v1/withdrawals"), key, withdrawal);
  }

  async dryRunWithdrawal(key: string, withdrawal: m.NewWithdrawal): Promise<m.DryRun> {
    return this.#keyed(target("POST /v1/dry-runs/withdrawals"), key, withdrawal);
  }

  /** Give the bank its order only if `replayed` is false. Otherwise ask the bank first. */
  async markWithdrawalSent(withdrawalId: string, transfer: m.BankTransfer = {}): Promise<m.Withdrawal> {
    return this.#send({ ...target("POST /v1/withdrawals/{id}/sent", withdrawalId), body: structuredClone(transfer) });
  }

  async returnWithdrawal(
    withdrawalId: string,
    texts: m.Annotation = {},
    query?: m.ReturnWithdrawalQuery,
  ): Promise<m.Withdrawal> {
    return this.#send({ ...target("POST /v1/withdrawals/{id}/return", withdrawalId, query), body: structuredClone(texts) });
  }

  /** Books again what a restore of the cluster has lost. */
  async rebookWithdrawal(withdrawalId: string): Promise<m.Withdrawal> {
    return this.#send(target("POST /v1/withdrawals/{id}/rebook", withdrawalId));
  }

  async getWithdrawal(withdrawalId: string): Promise<m.Withdrawal> {
    return this.#send(target("GET /v1/withdrawals/{id}", withdrawalId));
  }

  withdrawals(query?: m.ListWithdrawalsQuery): AsyncGenerator<m.Withdrawal, void> {
    return this.#list(target("GET /v1/withdrawals", "", query));
  }

  customers(query?: m.ListCustomersQuery): AsyncGenerator<m.ListedCustomer, void> {
    return this.#list(target("GET /v1/customers", "", query));
  }

  async customerStatement(customer: string, query?: m.GetCustomerStatementQuery): Promise<Uint8Array> {
    return this.#file(target("GET /v1/customers/{customer}/statement", customer, query));
  }

  async eraseCustomerPaymentTexts(customer: string): Promise<void> {
    await this.#file(target("DELETE /v1/customers/{customer}/payment-texts", customer));
  }

  async updateCustomer(customer: string, update: m.CustomerUpdate): Promise<m.AccountTexts> {
    return this.#send({ ...target("POST /v1/customers/{customer}", customer), body: structuredClone(update) });
  }

  async freezeCustomer(customer: string): Promise<m.StatusOfAccount> {
    return this.#send(target("POST /v1/customers/{customer}/freeze", customer));
  }

  async unfreezeCustomer(customer: string): Promise<m.StatusOfAccount> {
    return this.#send(target("POST /v1/customers/{customer}/unfreeze", customer));
  }

  async closeCustomer(customer: string): Promise<m.StatusOfAccount> {
    return this.#send(target("POST /v1/customers/{customer}/close", customer));
  }

  async eraseCustomerTexts(customer: string): Promise<void> {
    await this.#file(target("DELETE /v1/customers/{customer}/texts", customer));
  }

  async updateMerchant(merchant: string, update: m.MerchantUpdate): Promise<m.AccountTexts> {
    return this.#send({ ...target("POST /v1/merchants/{merchant}", merchant), body: structuredClone(update) });
  }

  async freezeMerchant(merchant: string): Promise<m.StatusOfAccount> {
    return this.#send(target("POST /v1/merchants/{merchant}/freeze", merchant));
  }

  async unfreezeMerchant(merchant: string): Promise<m.StatusOfAccount> {
    return this.#send(target("POST /v1/merchants/{merchant}/unfreeze", merchant));
  }

  async closeMerchant(merchant: string): Promise<m.StatusOfAccount> {
    return this.#send(target("POST /v1/merchants/{merchant}/close", merchant));
  }

  async eraseMerchantTexts(merchant: string): Promise<void> {
    await this.#file(target("DELETE /v1/merchants/{merchant}/texts", merchant));
  }

  async eraseMerchantPaymentTexts(merchant: string): Promise<void> {
    await this.#file(target("DELETE /v1/merchants/{merchant}/payment-texts", merchant));
  }

  async setFloat(merchant: string, marks: m.MerchantFloat): Promise<m.MerchantFloat> {
    return this.#send({ ...target("POST /v1/merchants/{merchant}/float", merchant), body: structuredClone(marks) });
  }

  /** Only this reply has the `key`. The request is not repeated. */
  async createMerchantKey(merchant: string, rights: m.NewMerchantKey): Promise<m.ApiKey> {
    const request = target("POST /v1/merchants/{merchant}/keys", merchant);
    return this.#send({ ...request, body: structuredClone(rights) }, false);
  }

  merchantKeys(merchant: string, query?: m.ListMerchantKeysQuery): AsyncGenerator<m.ApiKey, void> {
    return this.#list(target("GET /v1/merchants/{merchant}/keys", merchant, query));
  }

  apiKeys(query?: m.ListApiKeysQuery): AsyncGenerator<m.ApiKey, void> {
    return this.#list(target("GET /v1/api-keys", "", query));
  }

  async revokeApiKey(keyId: string, query?: m.RevokeApiKeyQuery): Promise<m.RevokedKey> {
    return this.#send(target("DELETE /v1/api-keys/{id}", keyId, query), false);
  }

  /** Its level, tags, totals and restrictions. */
  async getCustomerCompliance(customer: string): Promise<m.CustomerCompliance> {
    return this.#send(target("GET /v1/customers/{customer}/compliance", customer));
  }

  async setLevel(customer: string, level: m.NewLevel): Promise<m.CustomerCompliance> {
    return this.#send({ ...target("PUT /v1/customers/{customer}/level", customer), body: structuredClone(level) });
  }

  async changeTags(customer: string, change: m.TagChange): Promise<m.CustomerCompliance> {
    return this.#send({ ...target("POST /v1/customers/{customer}/tags", customer), body: structuredClone(change) });
  }

  /** `text` is TOML. After a `NotAcceptedError`, `problem.mistakes` has the lines. */
  async publishPolicy(name: string, text: string): Promise<m.PolicyVersion> {
    return this.#send({ ...target("POST /v1/policies"), body: { name, text } });
  }

  policies(): AsyncGenerator<m.Policy, void> {
    return this.#list(target("GET /v1/policies"));
  }

  policyVersions(name: string, query?: m.ListPolicyVersionsQuery): AsyncGenerator<m.PolicyVersion, void> {
    return this.#list(target("GET /v1/policies/{name}/versions", name, query));
  }

  policyReleases(name: string, query?: m.ListPolicyReleasesQuery): AsyncGenerator<m.PolicyRelease, void> {
    return this.#list(target("GET /v1/policies/{name}/releases", name, query));
  }

  /** It replaces the policy's release before it. */
  async releasePolicy(name: string, release: m.NewPolicyRelease): Promise<m.Policy> {
    return this.#send({ ...target("PUT /v1/policies/{name}/release", name), body: structuredClone(release) });
  }

  async withdrawPolicy(name: string): Promise<m.Policy> {
    return this.#send(target("DELETE /v1/policies/{name}/release", name));
  }

  async getPaymentPolicies(paymentId: string, query?: m.GetPaymentPoliciesQuery): Promise<m.PaymentPolicies> {
    return this.#send(target("GET /v1/payments/{id}/policies", paymentId, query));
  }

  /** Gives the hash that the regulator's keys sign. */
  async dryRunOrder(order: m.NewOrder): Promise<m.OrderDryRun> {
    return this.#send({ ...target("POST /v1/dry-runs/orders"), body: structuredClone(order) });
  }

  /** Repeating it changes nothing, so it needs no key. */
  async submitOrder(order: m.NewOrder): Promise<m.RegulatorOrder> {
    return this.#send({ ...target("POST /v1/orders"), body: structuredClone(order) });
  }

  orders(query?: m.ListOrdersQuery): AsyncGenerator<m.RegulatorOrder, void> {
    return this.#list(target("GET /v1/orders", "", query));
  }

  /** A file for `tributary proofs verify`. */
  async orderProof(operation: string, account: string): Promise<Uint8Array> {
    return this.#file(target("GET /v1/orders/{operation}/proof", operation, { account }));
  }

  /** Repeating it changes nothing, so it needs no key. The same holds for the next two. */
  async addDocument(document: m.NewDocument): Promise<m.DocumentRecord> {
    return this.#send({ ...target("POST /v1/records"), body: structuredClone(document) });
  }

  async confirmDocument(subject: string, document: string): Promise<m.DocumentRecord> {
    return this.#send({ ...target("POST /v1/records/{subject}/confirmations", subject), body: { document } });
  }

  /** This is final. */
  async withdrawDocument(subject: string, document: string): Promise<m.DocumentRecord> {
    return this.#send({ ...target("POST /v1/records/{subject}/withdrawals", subject), body: { document } });
  }

  async getRecord(subject: string): Promise<m.DocumentRecord> {
    return this.#send(target("GET /v1/records/{subject}", subject));
  }

  records(query?: m.ListRecordsQuery): AsyncGenerator<m.DocumentRecord, void> {
    return this.#list(target("GET /v1/records", "", query));
  }

  /** A file for `tributary proofs verify`. */
  async recordProof(subject: string): Promise<Uint8Array> {
    return this.#file(target("GET /v1/records/{subject}/proof", subject));
  }

  async getPaymentDocument(paymentId: string, query?: m.GetPaymentDocumentQuery): Promise<m.PaymentDocument> {
    return this.#send(target("GET /v1/payments/{id}/document", paymentId, query));
  }

  /** A file for `tributary proofs verify`. */
  async paymentDocumentProof(paymentId: string): Promise<Uint8Array> {
    return this.#file(target("GET /v1/payments/{id}/document/proof", paymentId));
  }

  /** Oldest first. Give its `cursor` as `after` for the next page. */
  async eventPage(query?: m.ListEventsQuery): Promise<m.EventList> {
    return this.#send(target("GET /v1/events", "", query));
  }

  /**
   * Endless. Without `after` or `from`, it begins when the iteration does. It reconnects after the
   * last event. It throws if that fails until the deadline, or if the signal aborts.
   */
  streamEvents(query?: m.ListEventsQuery, signal?: AbortSignal): AsyncGenerator<m.Event, void> {
    return this.#follow(target("GET /v1/events", "", query), signal);
  }

  schemes(): AsyncGenerator<m.Scheme, void> {
    return this.#list(target("GET /v1/schemes"));
  }

  positions(query?: m.ListPositionsQuery): AsyncGenerator<m.Position, void> {
    return this.#list(target("GET /v1/positions", "", query));
  }

  async getHeadroom(query: m.GetHeadroomQuery): Promise<m.Headroom> {
    return this.#send(target("GET /v1/headroom", "", query));
  }

  /** Newest first, through all pages. */
  windows(query: m.ListWindowsQuery): AsyncGenerator<m.ClearingWindow, void> {
    return this.#list(target("GET /v1/windows", "", query));
  }

  async getWindow(currency: string, number: number): Promise<m.ClearingWindow> {
    return this.#send(target("GET /v1/windows/{number}", String(number), { currency }));
  }

  async windowFile(currency: string, number: number, format: "csv" | "pacs.009"): Promise<Uint8Array> {
    return this.#file(target("GET /v1/windows/{number}", String(number), { currency, format }));
  }

  /** A file for `tributary proofs verify`. */
  async windowProof(currency: string, number: number): Promise<Uint8Array> {
    return this.#file(target("GET /v1/windows/{number}/proof", String(number), { currency }));
  }

  async getSupply(currency: string): Promise<m.Supply> {
    return this.#send(target("GET /v1/assets/{currency}/supply", currency));
  }

  /** A file for `tributary proofs verify`. */
  async supplyProof(currency: string): Promise<Uint8Array> {
    return this.#file(target("GET /v1/assets/{currency}/supply/proof", currency));
  }

  /** For the agent, like the next two. Repeating any of them changes nothing. */
  async confirmWire(wire: m.Wire): Promise<m.ConfirmedWire> {
    return this.#send({ ...target("POST /v1/wires"), body: structuredClone(wire) });
  }

  async closeWindow(currency: string, number: number): Promise<m.ClearingWindow> {
    return this.#send({ ...target("POST /v1/windows"), body: { currency, number } });
  }

  /** Wire a creditor only if its `transfer` is `released` afterwards. */
  async releaseWindow(currency: string, number: number): Promise<m.ClearingWindow> {
    return this.#send({ ...target("POST /v1/windows/{number}/releases", String(number)), body: { currency } });
  }

  async clearingEventPage(query?: m.ListClearingEventsQuery): Promise<m.ClearingEventList> {
    return this.#send(target("GET /v1/clearing-events", "", query));
  }

  /** As `streamEvents`. */
  streamClearingEvents(query?: m.ListClearingEventsQuery, signal?: AbortSignal): AsyncGenerator<m.ClearingEvent, void> {
    return this.#follow(target("GET /v1/clearing-events", "", query), signal);
  }

  /** Newest first, through all pages. */
  screeningHits(query?: m.ListScreeningHitsQuery): AsyncGenerator<m.ScreeningHit, void> {
    return this.#list(target("GET /v1/screening-hits", "", query));
  }

  async getScreeningHit(hitId: string): Promise<m.ScreeningHit> {
    return this.#send(target("GET /v1/screening-hits/{id}", hitId));
  }

  async decideScreeningHit(hitId: string, decision: m.NewHitDecision): Promise<m.ScreeningHit> {
    return this.#send({ ...target("POST /v1/screening-hits/{id}/decisions", hitId), body: structuredClone(decision) });
  }

  /** Through all pages: newest first, or with `after` oldest first. */
  alerts(query?: m.ListAlertsQuery): AsyncGenerator<m.Alert, void> {
    return this.#list(target("GET /v1/alerts", "", query));
  }

  async getAlert(alertId: string): Promise<m.Alert> {
    return this.#send(target("GET /v1/alerts/{id}", alertId));
  }

  /** With `block`, it also freezes the account. */
  async closeAlert(alertId: string, decision: m.NewAlertDecision): Promise<m.Alert> {
    return this.#send({ ...target("POST /v1/alerts/{id}/decisions", alertId), body: structuredClone(decision) });
  }

  /** Only this reply has the `secret`. It is repeated only with an idempotency key. */
  async createWebhook(webhook: m.NewWebhook, key?: string): Promise<m.Webhook> {
    return this.#once(target("POST /v1/webhooks"), key, webhook);
  }

  webhooks(query?: m.ListWebhooksQuery): AsyncGenerator<m.Webhook, void> {
    return this.#list(target("GET /v1/webhooks", "", query));
  }

  async getWebhook(webhookId: string): Promise<m.Webhook> {
    return this.#send(target("GET /v1/webhooks/{id}", webhookId));
  }

  deliveries(webhookId: string, query?: m.ListDeliveriesQuery): AsyncGenerator<m.Delivery, void> {
    return this.#list(target("GET /v1/webhooks/{id}/deliveries", webhookId, query));
  }

  async replayWebhook(webhookId: string, replay: m.NewReplay, key?: string): Promise<m.Webhook> {
    return this.#once(target("POST /v1/webhooks/{id}/replays", webhookId), key, replay);
  }

  /** Only this reply has the new `secret`. The old one signs too, until the overlap ends. */
  async rotateWebhookSecret(webhookId: string, rotation: m.NewRotation = {}, key?: string): Promise<m.Webhook> {
    return this.#once(target("POST /v1/webhooks/{id}/rotations", webhookId), key, rotation);
  }

  async testWebhook(webhookId: string): Promise<m.Delivery> {
    return this.#send(target("POST /v1/webhooks/{id}/tests", webhookId), false);
  }

  async deleteWebhook(webhookId: string): Promise<void> {
    const call = this.#call();
    await call.repeat(() => call.bytes(target("DELETE /v1/webhooks/{id}", webhookId)), false);
  }

  #send<T>(request: Request, isRepeatable = true): Promise<T> {
    const call = this.#call();
    return call.repeat(() => call.json<T>(request), isRepeatable);
  }

  #file(request: Request): Promise<Uint8Array> {
    const call = this.#call();
    return call.repeat(() => call.bytes(request));
  }

  #keyed<T>(request: Request, key: string, body: object): Promise<T> {
    // The caller may change its object while the request is repeated.
    return this.#send({ ...request, body: structuredClone(body), headers: { "idempotency-key": checkedKey(key) } });
  }

  /** It takes effect once: by its key, or because it is not repeated. */
  #once<T>(request: Request, key: string | undefined, body: object): Promise<T> {
    return key === undefined ? this.#send({ ...request, body }, false) : this.#keyed(request, key, body);
  }

  async #move(request: Request, key: string, body: object): Promise<m.Payment> {
    const payment = await this.#keyed<m.Payment>(request, key, body);
    if (payment.status === "pending") throw new PendingError(payment);
    return payment;
  }

  async *#follow<T>(request: Request, signal?: AbortSignal): AsyncGenerator<T, void> {
    const headers: Record<string, string> = { accept: "text/event-stream" };
    for (;;) {
      try {
        for await (const frame of frames(this.#call(signal), { ...request, headers })) {
          const [id, data] = [/^id: ?(.*)$/m.exec(frame)?.[1], /(?:^|\n)data: ?([^\n]*)/.exec(frame)?.[1]];
          if (data) yield decode<T>(data);
          if (id) headers["last-event-id"] = id;
        }
      } catch (error) {
        if (!(error instanceof UndecidedError)) throw error;
      }
      await sleep(RECONNECT_MS, undefined, { signal });
    }
  }

  async *#list<T>(request: Request): AsyncGenerator<T, void> {
    for (let path: string | undefined = request.path; path; ) {
      const page: { data: T[]; next?: string } = await this.#send({ ...request, path });
      yield* page.data;
      path = page.next;
    }
  }
}

/** The complete frames of one connection. */
async function* frames(call: Call, request: Request): AsyncGenerator<string, void> {
  const [parts, first] = await call.repeat(async () => {
    const parts = call.parts(request);
    return [parts, await parts.next()] as const;
  });
  const decoder = new TextDecoder();
  try {
    for (let part = first, rest = ""; !part.done; part = await parts.next()) {
      const complete = (rest + decoder.decode(part.value, { stream: true })).split("\n\n");
      rest = complete.pop() ?? "";
      yield* complete;
    }
  } finally {
    await parts.return();
  }
}
