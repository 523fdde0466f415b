export declare const AMOUNTS: Set<string>;
export type AccountType = "customer" | "merchant" | "issuer";
export interface Asset {
    currency: string;
    decimals: number;
}
export interface AssetList {
    data: Array<Asset>;
}
export interface BatchResult {
    payment?: Payment | null;
    problem?: Problem | null;
    status: number;
}
export interface BatchResults {
    results: Array<BatchResult>;
}
export interface ClearingDetails {
    cover?: bigint | null;
    currency: string;
    headroom?: bigint | null;
    member?: string | null;
    net?: bigint | null;
    window?: number | null;
    wire?: Wire;
}
export interface ClearingEvent {
    cursor: string;
    data: ClearingDetails;
    id: string;
    timestamp: string;
    type: string;
}
export interface ClearingEventList {
    cursor: string;
    data: Array<ClearingEvent>;
    has_more: boolean;
    next: string;
}
export interface ClearingProofFile {
    clearing: Record<string, unknown>;
}
export interface ClearingWindow {
    agent: string;
    closed: string;
    currency: string;
    late_chains?: Array<number> | null;
    lines: Array<WindowLine>;
    number: number;
    opened: string;
}
export interface ConfirmedWire {
    replayed: boolean;
    wire: Wire;
}
export interface Customer {
    available: bigint;
    balance: bigint;
    currency: string;
    held: bigint;
    id: string;
    status: string;
}
export interface CustomerSigners {
    reset?: OpenReset | null;
    signers?: SignerKeys | null;
    version?: number | null;
}
export interface Delivery {
    attempt: number;
    before: string;
    cursor: string;
    error?: string | null;
    event: string;
    milliseconds: number;
    status?: number | null;
    time: string;
}
export interface DeliveryList {
    data: Array<Delivery>;
}
export interface DocumentAnswer {
    document: string;
}
export interface DocumentProofFile {
    payment: Record<string, unknown>;
}
export interface DocumentRecord {
    documents: Array<RecordedDocument>;
    entries: Array<RecordEntry>;
    subject: string;
}
export interface DryRun {
    id: string;
    is_covered?: boolean | null;
    joint_expires_ms?: number | null;
    joint_hash?: string | null;
    payee: string;
    payee_type: AccountType;
    payer: string;
    payer_type: AccountType;
    refusal?: string | null;
    signing_hash: string;
}
export interface Event {
    chain: number;
    cursor: string;
    data: Payment;
    id: string;
    restore?: Restore;
    timestamp: string;
    type: string;
}
export interface EventList {
    cursor: string;
    data: Array<Event>;
    has_more: boolean;
    next: string;
}
export interface Headroom {
    cover: bigint;
    currency: string;
    day: Array<HeadroomQuarter>;
    headroom: bigint;
    is_low: boolean;
    member: string;
    position: bigint;
    reserved: bigint;
}
export interface HeadroomQuarter {
    lowest: bigint;
    start: string;
}
export interface Hold {
    amount: bigint;
    currency: string;
    id: string;
    is_open: boolean;
    payee: string;
    payee_type: AccountType;
    payer: string;
    payer_type: AccountType;
    remaining: bigint;
    until: string;
}
export interface Institution {
    id: number;
    name: string;
}
export interface InstitutionList {
    data: Array<Institution>;
}
export interface KeyUse {
    code: string;
    id: string;
    kept_until: string;
    payer: string;
    payer_type: AccountType;
    status: Status;
    url: string;
}
export type Kind = "payment" | "payout" | "transfer" | "issue" | "redeem";
export interface Merchant {
    available: bigint;
    balance: bigint;
    currency: string;
    float: bigint;
    id: string;
    name: string;
    on_its_way?: bigint | null;
    paid_in: bigint;
    paid_out: bigint;
    received: bigint;
    refunded: bigint;
    status: string;
}
export interface MerchantList {
    data: Array<Merchant>;
    next?: string | null;
}
export interface NewCapture {
    amount: bigint;
    currency: string;
    document?: string | null;
    id?: string | null;
}
export interface NewClosing {
    currency: string;
    number: number;
}
export interface NewCustomer {
    currency: string;
    name: string;
    owner?: string | null;
    purpose?: string | null;
}
export interface NewDocument {
    document: string;
    needs?: Array<string>;
    subject: string;
}
export interface NewHold {
    amount: bigint;
    currency: string;
    document?: string | null;
    id?: string | null;
    joint_signature?: PaymentSignatures | null;
    owner_signature?: string | null;
    payee: string;
    payee_type?: AccountType | null;
    payer: string;
    payer_type?: AccountType | null;
    reference?: string | null;
    seconds: number;
}
export interface NewLeg {
    amount: bigint;
    payee: string;
    payee_type?: AccountType | null;
}
export interface NewMerchant {
    currency: string;
    name: string;
}
export interface NewPayment {
    amount: bigint;
    currency: string;
    document?: string | null;
    id?: string | null;
    idempotency_key?: string | null;
    joint_signature?: PaymentSignatures | null;
    kind?: Kind;
    owner_signature?: string | null;
    payee?: string | null;
    payee_type?: AccountType | null;
    payer?: string | null;
    payer_type?: AccountType | null;
    reference?: string | null;
}
export type NewPayments = NewPayment | Array<NewPayment>;
export interface NewRefund {
    amount: bigint;
    currency: string;
    customer?: string | null;
    document?: string | null;
    id?: string | null;
    payment: string;
    reference?: string | null;
    refunded_before?: bigint | null;
}
export interface NewRelease {
    currency: string;
}
export interface NewReplay {
    after?: string | null;
    from?: string | null;
}
export interface NewSignersOrder {
    action: SignersAction;
    allowed_from_ms?: number | null;
    document?: string | null;
    signatures?: Array<SignerSignature>;
    signers?: SignerKeys | null;
    version: number;
}
export interface NewSplit {
    currency: string;
    document?: string | null;
    id?: string | null;
    joint_signature?: PaymentSignatures | null;
    legs: Array<NewLeg>;
    owner_signature?: string | null;
    payer: string;
    payer_type?: AccountType | null;
    reference?: string | null;
}
export interface NewVoid {
    id?: string | null;
}
export interface NewWebhook {
    after?: string | null;
    chain?: number | null;
    clearing?: boolean;
    customer?: string | null;
    from?: string | null;
    merchant?: string | null;
    url: string;
}
export interface OpenReset {
    allowed_from_ms: number;
    document: string;
    signers: SignerKeys;
}
export interface Opened {
    currency: string;
    id: string;
    name: string;
    status: string;
}
export interface OtherLeg {
    amount: bigint;
    id: string;
    payee: string;
}
export type Outcome = "refused" | "not_accepted" | "unknown";
export interface Payment {
    amount: bigint;
    capture_of?: string | null;
    code: string;
    currency: string;
    id: string;
    is_open?: boolean | null;
    kind: string;
    leg_of?: string | null;
    movement: string;
    other_legs?: Array<OtherLeg> | null;
    payee: string;
    payee_type: AccountType;
    payer: string;
    payer_type: AccountType;
    reference: string;
    refund_of?: string | null;
    released?: bigint | null;
    remaining?: bigint | null;
    replayed?: boolean | null;
    status: Status;
    time?: string | null;
    until?: string | null;
    url?: string | null;
    void_of?: string | null;
}
export interface PaymentDocument {
    document: string;
}
export interface PaymentList {
    data: Array<Payment>;
    next?: string | null;
}
export interface PaymentSignatures {
    expires_ms: number;
    signatures: Array<SignerSignature>;
}
export interface Position {
    cover: bigint;
    currency: string;
    is_complete: boolean;
    issued: bigint;
    member: string;
    paid: bigint;
    position: bigint;
    received: bigint;
    redeemed: bigint;
    reserved: bigint;
}
export interface PositionList {
    data: Array<Position>;
}
export interface Problem {
    code: string;
    outcome: Outcome;
    status: number;
    title: string;
    detail: string;
    field?: string | null;
    first_id?: string | null;
    id?: string | null;
    other_legs?: Array<OtherLeg> | null;
    restore?: Restore;
    resume?: string | null;
    type: string;
    url?: string | null;
}
export interface ProblemList {
    data: Array<ProblemType>;
}
export interface ProblemType {
    code: string;
    outcome: Outcome;
    status: number;
    title: string;
}
export interface ProofFile {
    outcome: Record<string, unknown>;
}
export interface RecordEntry {
    by: string;
    document: string;
    kind: string;
    needs: Array<string>;
    time: string;
}
export interface RecordList {
    data: Array<DocumentRecord>;
    next?: string | null;
}
export interface RecordProofFile {
    record: Record<string, unknown>;
}
export interface RecordedDocument {
    confirmed_by: Array<string>;
    fingerprint: string;
    status: string;
    waiting_for: Array<string>;
    withdrawn_by: Array<string>;
}
export interface Restore {
    backup: string;
    cuts: Array<RestoreCut>;
    epoch: string;
}
export interface RestoreCut {
    chain: number;
    height: number;
    time: string;
}
export interface Scheme {
    agent?: string | null;
    awaits_wires: boolean;
    covered_since?: string | null;
    currency: string;
    is_enforced: boolean;
    issuer?: string | null;
    next_closing?: string | null;
    open_window?: number | null;
}
export interface SchemeList {
    data: Array<Scheme>;
}
export interface SignerKeys {
    keys: Array<string>;
    reset_delay_ms?: number | null;
    threshold: number;
}
export interface SignerSignature {
    key: string;
    signature: string;
}
export type SignersAction = "set" | "request_reset" | "complete_reset" | "withdraw_reset" | "object_to_reset";
export interface SignersDryRun {
    signing_hash: string;
}
export interface Split {
    id: string;
    legs: Array<Payment>;
}
export type Status = "committed" | "pending" | "refused" | "held" | "voided";
export interface Supply {
    currency: string;
    issued: bigint;
    issuer: string;
    redeemed: bigint;
    supply: bigint;
    supply_max: bigint;
}
export interface Webhook {
    account?: string | null;
    chain?: number | null;
    clearing?: boolean | null;
    created: string;
    cursor: string;
    failures: number;
    id: string;
    paused_until?: string | null;
    secret?: string | null;
    status: WebhookStatus;
    url: string;
}
export interface WebhookList {
    data: Array<Webhook>;
}
export type WebhookStatus = "active" | "failing" | "disabled";
export interface WindowLine {
    carried: bigint;
    member: string;
    net: bigint;
    paid: bigint;
    payments_made: number;
    payments_received: number;
    received: bigint;
    settled_at?: string | null;
    transfer: string;
    wire_key?: string | null;
}
export interface WindowList {
    data: Array<ClearingWindow>;
    next?: string | null;
}
export interface Wire {
    amount?: bigint | null;
    currency: string;
    is_lost?: boolean;
    key: string;
    member: string;
    purpose: WirePurpose;
    window?: number | null;
}
export type WirePurpose = "add_cover" | "remove_cover" | "settle" | "settle_by_cover" | "paid_in" | "paid_out";
export interface ListClearingEventsQuery {
    after?: string;
    from?: string;
    limit?: number;
}
export interface ListEventsQuery {
    customer?: string;
    merchant?: string;
    chain?: number;
    after?: string;
    from?: string;
    limit?: number;
}
export interface GetHeadroomQuery {
    currency: string;
    member?: string;
}
export interface GetHoldQuery {
    customer?: string;
}
export interface CaptureHoldQuery {
    customer?: string;
}
export interface VoidHoldQuery {
    customer?: string;
}
export interface GetIdempotencyKeyQuery {
    key: string;
    kind?: "payment" | "payout" | "transfer" | "issue" | "redeem";
    payer?: string;
    payer_type?: "customer" | "merchant" | "issuer";
    payee?: string;
    payee_type?: "customer" | "merchant" | "issuer";
}
export interface ListMerchantsQuery {
    limit?: number;
    cursor?: number;
}
export interface GetStatementQuery {
    from?: string;
    to?: string;
    format?: "json" | "csv" | "camt.053" | "parquet";
}
export interface ListPaymentsQuery {
    customer?: string;
    merchant?: string;
    from?: string;
    before?: string;
    status?: "committed" | "pending" | "refused" | "held" | "voided";
    reference?: string;
    limit?: number;
    cursor?: string;
    format?: "json" | "csv";
}
export interface GetPaymentQuery {
    payer?: string;
    payer_type?: "customer" | "merchant" | "issuer";
}
export interface GetPaymentDocumentQuery {
    payer?: string;
    payer_type?: "customer" | "merchant" | "issuer";
}
export interface ListPositionsQuery {
    currency?: string;
}
export interface ListRecordsQuery {
    limit?: number;
    cursor?: number;
}
export interface ListDeliveriesQuery {
    limit?: number;
}
export interface ListWindowsQuery {
    currency: string;
    cursor?: number;
    limit?: number;
}
export interface GetWindowQuery {
    currency: string;
    format?: "json" | "csv" | "pacs.009";
}
export interface GetWindowProofQuery {
    currency: string;
}
export type Route = "GET /v1/assets" | "GET /v1/assets/{currency}/supply" | "GET /v1/assets/{currency}/supply/proof" | "GET /v1/clearing-events" | "POST /v1/customers" | "GET /v1/customers/{customer}" | "GET /v1/customers/{customer}/signers" | "POST /v1/customers/{customer}/signers" | "POST /v1/dry-runs" | "POST /v1/dry-runs/customers/{customer}/signers" | "POST /v1/dry-runs/holds" | "POST /v1/dry-runs/splits" | "GET /v1/events" | "GET /v1/headroom" | "POST /v1/holds" | "GET /v1/holds/{id}" | "POST /v1/holds/{id}/captures" | "POST /v1/holds/{id}/void" | "GET /v1/idempotency-keys" | "GET /v1/institutions" | "GET /v1/merchants" | "POST /v1/merchants" | "GET /v1/merchants/{merchant}" | "GET /v1/merchants/{merchant}/statement" | "GET /v1/payments" | "POST /v1/payments" | "GET /v1/payments/{id}" | "GET /v1/payments/{id}/document" | "GET /v1/payments/{id}/document/proof" | "GET /v1/payments/{id}/proof" | "GET /v1/positions" | "GET /v1/problems" | "GET /v1/problems/{code}" | "GET /v1/records" | "POST /v1/records" | "GET /v1/records/{subject}" | "POST /v1/records/{subject}/confirmations" | "GET /v1/records/{subject}/proof" | "POST /v1/records/{subject}/withdrawals" | "POST /v1/refunds" | "GET /v1/schemes" | "POST /v1/splits" | "GET /v1/webhooks" | "POST /v1/webhooks" | "DELETE /v1/webhooks/{id}" | "GET /v1/webhooks/{id}" | "GET /v1/webhooks/{id}/deliveries" | "POST /v1/webhooks/{id}/replays" | "GET /v1/windows" | "POST /v1/windows" | "GET /v1/windows/{number}" | "GET /v1/windows/{number}/proof" | "POST /v1/windows/{number}/releases" | "POST /v1/wires";
