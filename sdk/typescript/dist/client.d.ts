import { TributaryError } from "./errors.js";
import type * as m from "./models.js";
/**
 * A call repeats its request for up to `deadlineMs`. A method that moves money resolves only if it
 * is done. Otherwise it throws `PendingError`, `RefusedError`, `NotAcceptedError` or `UnknownError`.
 */
export declare class Client {
    #private;
    constructor(url: string, apiKey: string, { deadlineMs, final }?: {
        deadlineMs?: number | undefined;
        final?: boolean | undefined;
    });
    pay(key: string, payment: m.NewPayment): Promise<m.Payment>;
    /**
     * Up to 8,192 pairs of key and payment. Each result is what `pay` would return or throw. Only
     * undecided payments are repeated, so these can execute after later ones.
     */
    payAll(payments: Iterable<readonly [string, m.NewPayment]>): Promise<(m.Payment | TributaryError)[]>;
    /** Without `amount` and `currency`, the rest. Of a split, one leg: see `other_legs`. */
    refund(key: string, refund: m.NewRefund): Promise<m.Payment>;
    split(key: string, split: m.NewSplit): Promise<m.Split>;
    /** Books all legs in their order, or none. */
    transact(key: string, transaction: m.NewTransaction): Promise<m.Transaction>;
    /** Without `legs`, the rest of every leg. Use another key than the transaction's. */
    reverse(key: string, id: string, reversal?: m.NewReversal, query?: m.CreateReversalQuery): Promise<m.Transaction>;
    getTransaction(id: string, query?: m.GetTransactionQuery): Promise<m.Transaction>;
    setCreditLine(line: m.NewCreditLine): Promise<m.CreditLine>;
    /** It needs no key: with the same `written_off_before`, it takes effect once. */
    writeOff(writeOff: m.NewWriteOff): Promise<m.CreditLine>;
    /** The money is reserved, not paid. After a repetition, read `is_open`. */
    hold(key: string, hold: m.NewHold): Promise<m.Payment>;
    capture(key: string, holdId: string, capture: m.NewCapture, query?: m.CaptureHoldQuery): Promise<m.Payment>;
    /** `released` is what the hold had left. `amount` is the hold's full amount. */
    void(key: string, holdId: string, query?: m.VoidHoldQuery, body?: m.NewVoid): Promise<m.Payment>;
    /** Moves nothing, and leaves the key unused. */
    dryRun(key: string, payment: m.NewPayment): Promise<m.DryRun>;
    dryRunHold(key: string, hold: m.NewHold): Promise<m.DryRun>;
    dryRunSplit(key: string, split: m.NewSplit): Promise<m.DryRun>;
    dryRunRefund(key: string, refund: m.NewRefund): Promise<m.DryRun>;
    /** Gives the hash that an escrow's keys sign. So does `dryRunVoid`. */
    dryRunCapture(key: string, holdId: string, capture: m.NewCapture, query?: m.CaptureHoldQuery): Promise<m.DryRun>;
    dryRunVoid(key: string, holdId: string, query?: m.VoidHoldQuery): Promise<m.DryRun>;
    dryRunTransaction(key: string, transaction: m.NewTransaction): Promise<m.DryRun>;
    dryRunReversal(key: string, id: string, reversal?: m.NewReversal, query?: m.CreateReversalQuery): Promise<m.DryRun>;
    /** What dealers publish. Only a quote binds them. */
    rates(query?: m.ListRatesQuery): Promise<m.RateList>;
    /** Moves and reserves nothing. Pay it with `exchange` before it `expires`. */
    quote(quote: m.NewQuote): Promise<m.Quote>;
    /** Keep the key for a new quote. If an earlier one has paid, the code is `key_reused`. */
    exchange(key: string, exchange: m.NewExchange): Promise<m.Exchange>;
    dryRunExchange(key: string, exchange: m.NewExchange): Promise<m.DryRun>;
    /** By its id or that of any leg. It also returns a pending exchange: read `status`. */
    getExchange(legId: string, query?: m.GetExchangeQuery): Promise<m.Exchange>;
    /** Resolves to the reply, which can be a refusal. Without an `id`, the message gets a new one. */
    sendMessage(message: m.NewMessage): Promise<m.RepliedMessage>;
    /** Read `result`. `pay` makes the same check for a payment with `to` and `payee_name`. */
    checkPayee(check: m.NewPayeeCheck): Promise<m.PayeeCheck>;
    createCustomer(customer: m.NewCustomer): Promise<m.Opened>;
    getSigners(customer: string): Promise<m.CustomerSigners>;
    changeSigners(customer: string, order: m.NewSignersOrder): Promise<m.CustomerSigners>;
    dryRunSigners(customer: string, order: m.NewSignersOrder): Promise<m.SignersDryRun>;
    createMerchant(merchant: m.NewMerchant): Promise<m.Opened>;
    getCustomer(customer: string): Promise<m.Customer>;
    getMerchant(merchant: string): Promise<m.Merchant>;
    /** It also returns a pending or refused payment: read `status`. */
    getPayment(paymentId: string, query?: m.GetPaymentQuery): Promise<m.Payment>;
    getHold(holdId: string, query?: m.GetHoldQuery): Promise<m.Hold>;
    /** The first request with a key. `UnknownError` with the code `not_seen` if none is kept. */
    getIdempotencyKey(query: m.GetIdempotencyKeyQuery): Promise<m.KeyUse>;
    /** Newest first, through all pages. `limit` is the size of a page. */
    payments(query: Omit<m.ListPaymentsQuery, "format">): AsyncGenerator<m.Payment, void>;
    merchants(query?: m.ListMerchantsQuery): AsyncGenerator<m.Merchant, void>;
    /** The whole file. */
    statement(merchant: string, query?: m.GetStatementQuery): Promise<Uint8Array>;
    /** Balance and debt at a past time. */
    getCustomerBalance(customer: string, query: m.GetCustomerBalanceQuery): Promise<m.PastBalance>;
    /** Balance and debt at a past time. */
    getMerchantBalance(merchant: string, query: m.GetMerchantBalanceQuery): Promise<m.PastBalance>;
    /** What is left of all legs. It needs no key, and is not atomic: read `status`. */
    refundSplit(splitId: string, texts?: m.Annotation, query?: m.RefundSplitQuery): Promise<m.SplitRefund>;
    getSplit(splitId: string, query?: m.GetSplitQuery): Promise<m.Split>;
    getRefunds(paymentId: string, query?: m.ListRefundsQuery): Promise<m.RefundList>;
    /** One page. Its `index` says how far an answer from the index reaches. */
    paymentPage(query?: m.ListPaymentsQuery): Promise<m.PaymentList>;
    holds(query?: m.ListHoldsQuery): AsyncGenerator<m.Hold, void>;
    holdPage(query?: m.ListHoldsQuery): Promise<m.HoldList>;
    erasePaymentTexts(paymentId: string): Promise<void>;
    /** Use a key only once for an account. The later steps need none. */
    withdraw(key: string, withdrawal: m.NewWithdrawal): Promise<m.Withdrawal>;
    dryRunWithdrawal(key: string, withdrawal: m.NewWithdrawal): Promise<m.DryRun>;
    /** Give the bank its order only if `replayed` is false. Otherwise ask the bank first. */
    markWithdrawalSent(withdrawalId: string, transfer?: m.BankTransfer): Promise<m.Withdrawal>;
    returnWithdrawal(withdrawalId: string, texts?: m.Annotation, query?: m.ReturnWithdrawalQuery): Promise<m.Withdrawal>;
    /** Books again what a restore of the cluster has lost. */
    rebookWithdrawal(withdrawalId: string): Promise<m.Withdrawal>;
    getWithdrawal(withdrawalId: string): Promise<m.Withdrawal>;
    withdrawals(query?: m.ListWithdrawalsQuery): AsyncGenerator<m.Withdrawal, void>;
    customers(query?: m.ListCustomersQuery): AsyncGenerator<m.ListedCustomer, void>;
    customerStatement(customer: string, query?: m.GetCustomerStatementQuery): Promise<Uint8Array>;
    eraseCustomerPaymentTexts(customer: string): Promise<void>;
    updateCustomer(customer: string, update: m.CustomerUpdate): Promise<m.AccountTexts>;
    freezeCustomer(customer: string): Promise<m.StatusOfAccount>;
    unfreezeCustomer(customer: string): Promise<m.StatusOfAccount>;
    closeCustomer(customer: string): Promise<m.StatusOfAccount>;
    eraseCustomerTexts(customer: string): Promise<void>;
    updateMerchant(merchant: string, update: m.MerchantUpdate): Promise<m.AccountTexts>;
    freezeMerchant(merchant: string): Promise<m.StatusOfAccount>;
    unfreezeMerchant(merchant: string): Promise<m.StatusOfAccount>;
    closeMerchant(merchant: string): Promise<m.StatusOfAccount>;
    eraseMerchantTexts(merchant: string): Promise<void>;
    eraseMerchantPaymentTexts(merchant: string): Promise<void>;
    setFloat(merchant: string, marks: m.MerchantFloat): Promise<m.MerchantFloat>;
    /** Only this reply has the `key`. The request is not repeated. */
    createMerchantKey(merchant: string, rights: m.NewMerchantKey): Promise<m.ApiKey>;
    merchantKeys(merchant: string, query?: m.ListMerchantKeysQuery): AsyncGenerator<m.ApiKey, void>;
    apiKeys(query?: m.ListApiKeysQuery): AsyncGenerator<m.ApiKey, void>;
    revokeApiKey(keyId: string, query?: m.RevokeApiKeyQuery): Promise<m.RevokedKey>;
    /** Its level, tags, totals and restrictions. */
    getCustomerCompliance(customer: string): Promise<m.CustomerCompliance>;
    setLevel(customer: string, level: m.NewLevel): Promise<m.CustomerCompliance>;
    changeTags(customer: string, change: m.TagChange): Promise<m.CustomerCompliance>;
    /** `text` is TOML. After a `NotAcceptedError`, `problem.mistakes` has the lines. */
    publishPolicy(name: string, text: string): Promise<m.PolicyVersion>;
    policies(): AsyncGenerator<m.Policy, void>;
    policyVersions(name: string, query?: m.ListPolicyVersionsQuery): AsyncGenerator<m.PolicyVersion, void>;
    policyReleases(name: string, query?: m.ListPolicyReleasesQuery): AsyncGenerator<m.PolicyRelease, void>;
    /** It replaces the policy's release before it. */
    releasePolicy(name: string, release: m.NewPolicyRelease): Promise<m.Policy>;
    withdrawPolicy(name: string): Promise<m.Policy>;
    getPaymentPolicies(paymentId: string, query?: m.GetPaymentPoliciesQuery): Promise<m.PaymentPolicies>;
    /** Gives the hash that the regulator's keys sign. */
    dryRunOrder(order: m.NewOrder): Promise<m.OrderDryRun>;
    /** Repeating it changes nothing, so it needs no key. */
    submitOrder(order: m.NewOrder): Promise<m.RegulatorOrder>;
    orders(query?: m.ListOrdersQuery): AsyncGenerator<m.RegulatorOrder, void>;
    /** A file for `tributary proofs verify`. */
    orderProof(operation: string, account: string): Promise<Uint8Array>;
    /** Repeating it changes nothing, so it needs no key. The same holds for the next two. */
    addDocument(document: m.NewDocument): Promise<m.DocumentRecord>;
    confirmDocument(subject: string, document: string): Promise<m.DocumentRecord>;
    /** This is final. */
    withdrawDocument(subject: string, document: string): Promise<m.DocumentRecord>;
    getRecord(subject: string): Promise<m.DocumentRecord>;
    records(query?: m.ListRecordsQuery): AsyncGenerator<m.DocumentRecord, void>;
    /** A file for `tributary proofs verify`. */
    recordProof(subject: string): Promise<Uint8Array>;
    getPaymentDocument(paymentId: string, query?: m.GetPaymentDocumentQuery): Promise<m.PaymentDocument>;
    /** A file for `tributary proofs verify`. */
    paymentDocumentProof(paymentId: string): Promise<Uint8Array>;
    /** Oldest first. Give its `cursor` as `after` for the next page. */
    eventPage(query?: m.ListEventsQuery): Promise<m.EventList>;
    /**
     * Endless. Without `after` or `from`, it begins when the iteration does. It reconnects after the
     * last event. It throws if that fails until the deadline, or if the signal aborts.
     */
    streamEvents(query?: m.ListEventsQuery, signal?: AbortSignal): AsyncGenerator<m.Event, void>;
    schemes(): AsyncGenerator<m.Scheme, void>;
    positions(query?: m.ListPositionsQuery): AsyncGenerator<m.Position, void>;
    getHeadroom(query: m.GetHeadroomQuery): Promise<m.Headroom>;
    /** Newest first, through all pages. */
    windows(query: m.ListWindowsQuery): AsyncGenerator<m.ClearingWindow, void>;
    getWindow(currency: string, number: number): Promise<m.ClearingWindow>;
    windowFile(currency: string, number: number, format: "csv" | "pacs.009"): Promise<Uint8Array>;
    /** A file for `tributary proofs verify`. */
    windowProof(currency: string, number: number): Promise<Uint8Array>;
    getSupply(currency: string): Promise<m.Supply>;
    /** A file for `tributary proofs verify`. */
    supplyProof(currency: string): Promise<Uint8Array>;
    /** For the agent, like the next two. Repeating any of them changes nothing. */
    confirmWire(wire: m.Wire): Promise<m.ConfirmedWire>;
    closeWindow(currency: string, number: number): Promise<m.ClearingWindow>;
    /** Wire a creditor only if its `transfer` is `released` afterwards. */
    releaseWindow(currency: string, number: number): Promise<m.ClearingWindow>;
    clearingEventPage(query?: m.ListClearingEventsQuery): Promise<m.ClearingEventList>;
    /** As `streamEvents`. */
    streamClearingEvents(query?: m.ListClearingEventsQuery, signal?: AbortSignal): AsyncGenerator<m.ClearingEvent, void>;
    /** Newest first, through all pages. */
    screeningHits(query?: m.ListScreeningHitsQuery): AsyncGenerator<m.ScreeningHit, void>;
    getScreeningHit(hitId: string): Promise<m.ScreeningHit>;
    decideScreeningHit(hitId: string, decision: m.NewHitDecision): Promise<m.ScreeningHit>;
    /** Through all pages: newest first, or with `after` oldest first. */
    alerts(query?: m.ListAlertsQuery): AsyncGenerator<m.Alert, void>;
    getAlert(alertId: string): Promise<m.Alert>;
    /** With `block`, it also freezes the account. */
    closeAlert(alertId: string, decision: m.NewAlertDecision): Promise<m.Alert>;
    /** Only this reply has the `secret`. It is repeated only with an idempotency key. */
    createWebhook(webhook: m.NewWebhook, key?: string): Promise<m.Webhook>;
    webhooks(query?: m.ListWebhooksQuery): AsyncGenerator<m.Webhook, void>;
    getWebhook(webhookId: string): Promise<m.Webhook>;
    deliveries(webhookId: string, query?: m.ListDeliveriesQuery): AsyncGenerator<m.Delivery, void>;
    replayWebhook(webhookId: string, replay: m.NewReplay, key?: string): Promise<m.Webhook>;
    /** Only this reply has the new `secret`. The old one signs too, until the overlap ends. */
    rotateWebhookSecret(webhookId: string, rotation?: m.NewRotation, key?: string): Promise<m.Webhook>;
    testWebhook(webhookId: string): Promise<m.Delivery>;
    deleteWebhook(webhookId: string): Promise<void>;
}
