export declare const AMOUNTS: Set<string>;
export interface AccountTexts {
    description?: string | null;
    display_name?: string | null;
    metadata?: Record<string, string> | null;
    name_text?: string | null;
    sees_customers?: boolean | null;
    texts_missing?: boolean | null;
}
export type AccountType = "customer" | "merchant" | "issuer";
export interface Alert {
    account: string;
    blocked: boolean;
    currency: string;
    cursor: string;
    decision?: Decision;
    id: string;
    limit_amount?: bigint | null;
    pattern: string;
    payment_count: number;
    payments: Array<AlertPayment>;
    state: string;
    time: string;
}
export interface AlertEvent {
    cursor: string;
    data: Alert;
    id: string;
    timestamp: string;
    type: string;
}
export interface AlertList {
    data: Array<Alert>;
    next?: string | null;
}
export interface AlertPayment {
    amount: bigint;
    id: string;
    payee: string;
    payer: string;
    time: string;
}
export interface AmountLimit {
    amount: bigint;
    currency: string;
}
export interface Annotation {
    description?: string | null;
    metadata?: Record<string, string> | null;
}
export interface ApiKey {
    created: string;
    created_by?: string | null;
    id: string;
    key?: string | null;
    limits: Array<AmountLimit>;
    merchant?: string | null;
    name: string;
    scopes: Array<string>;
}
export interface ApiKeyList {
    data: Array<ApiKey>;
    next?: string | null;
}
export interface AppliedPolicy {
    owner: PolicyOwner;
    policy: string;
    version: number;
}
export interface Asset {
    currency: string;
    decimals: number;
}
export interface AssetList {
    data: Array<Asset>;
}
export interface BankTransfer {
    already_sent?: boolean | null;
    bank_reference?: string | null;
}
export interface BatchResult {
    payment?: Payment | null;
    problem?: Problem | null;
    status: number;
}
export interface BatchResults {
    results: Array<BatchResult>;
}
export interface ChosenLeg {
    amount?: bigint;
    label?: string | null;
    leg?: string | null;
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
export interface CreditLine {
    debt: bigint;
    lender: string;
    limit: bigint;
    written_off: bigint;
}
export interface Customer {
    blocked_amount?: bigint | null;
    credit_line?: CreditLine;
    debt?: bigint | null;
    is_blocked?: boolean | null;
    description?: string | null;
    display_name?: string | null;
    metadata?: Record<string, string> | null;
    name_text?: string | null;
    sees_customers?: boolean | null;
    texts_missing?: boolean | null;
    available: bigint;
    balance: bigint;
    currency: string;
    held: bigint;
    id: string;
    name?: string | null;
    status: string;
}
export interface CustomerCompliance {
    blocked_amount: bigint;
    evidence?: string | null;
    id: string;
    is_blocked: boolean;
    level: number;
    policies: Array<AppliedPolicy>;
    tags: Array<string>;
    totals?: CustomerTotals;
}
export interface CustomerList {
    data: Array<ListedCustomer>;
    next?: string | null;
    texts_missing?: boolean | null;
}
export interface CustomerSigners {
    reset?: OpenReset | null;
    signers?: SignerKeys | null;
    version?: number | null;
}
export interface CustomerTotals {
    paid_this_month: bigint;
    paid_today: bigint;
    received_this_month: bigint;
    received_today: bigint;
}
export interface CustomerUpdate {
    description?: string | null;
    display_name?: string | null;
    metadata?: Record<string, string> | null;
}
export interface Dealer {
    institution: number;
    key: string;
}
export interface Decision {
    by: string;
    reason: string;
    time: string;
}
export interface Delivery {
    attempt: number;
    before: string;
    cursor: string;
    error?: string | null;
    event: string;
    event_count?: number | null;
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
    approval_expires_ms?: number | null;
    approval_hash?: string | null;
    approvals?: Array<NeededApproval> | null;
    fees?: Array<DueFee> | null;
    id: string;
    is_covered?: boolean | null;
    joint_expires_ms?: number | null;
    joint_hash?: string | null;
    payee: string;
    payee_type: AccountType;
    payer: string;
    payer_type: AccountType;
    refusal?: string | null;
    rule?: PolicyRule;
    signing_hash: string;
    warning?: string | null;
}
export interface DueFee {
    amount: bigint;
    payee: string;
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
    index?: IndexCoverage;
    next: string;
}
export interface Exchange {
    payee: string;
    payee_type: AccountType;
    payer: string;
    payer_type: AccountType;
    rate: string;
    receive_amount: bigint;
    receive_currency: string;
    send_amount: bigint;
    send_currency: string;
    amount_refunded?: bigint | null;
    fees?: Array<Fee> | null;
    fees_missing?: boolean | null;
    id: string;
    legs: Array<Payment>;
    replayed?: boolean | null;
    status: Status;
    url?: string | null;
}
export interface Fee {
    amount: bigint;
    id: string;
    payee: string;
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
export interface HitEffects {
    account?: string | null;
    account_status?: string | null;
    escrows: Array<OpenEscrow>;
    escrows_missing: boolean;
    frozen_by?: string | null;
    stops_account: boolean;
    transfers: Array<string>;
}
export interface Hold {
    amount: bigint;
    captured?: bigint | null;
    currency: string;
    description?: string | null;
    escrow?: HoldEscrow;
    escrow_missing?: boolean | null;
    fees?: Array<Fee> | null;
    fees_missing?: boolean | null;
    id: string;
    is_open: boolean;
    metadata?: Record<string, string> | null;
    payee: string;
    payee_details?: PartyDetails;
    payee_type: AccountType;
    payer: string;
    payer_details?: PartyDetails;
    payer_type: AccountType;
    reference: string;
    reference_text?: string | null;
    released?: bigint | null;
    remaining: bigint;
    state?: string | null;
    texts_erased?: boolean | null;
    texts_missing?: boolean | null;
    until: string;
}
export interface HoldEscrow {
    document?: string | null;
    keys: Array<string>;
    threshold: number;
}
export interface HoldList {
    data: Array<Hold>;
    index: IndexCoverage;
    next?: string | null;
}
export interface IndexCoverage {
    since: string;
    until: string;
}
export interface Institution {
    id: number;
    name: string;
}
export interface InstitutionList {
    data: Array<Institution>;
}
export interface Iso20022Inbox {
    data: Array<Iso20022Message>;
}
export interface Iso20022Message {
    account: string;
    document: string;
    from: number;
    id: string;
    payment?: string | null;
    received: bigint;
    type: string;
    uetr: string;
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
export interface LegRefund {
    amount: bigint;
    leg: string;
    payee: string;
    problem?: Problem;
    refund?: Payment;
    status: LegStatus;
}
export type LegStatus = "refunded" | "already_refunded" | "pending" | "refused" | "not_accepted" | "unknown";
export interface LiftedOrder {
    id: string;
    regulator: string;
}
export interface ListedCustomer {
    blocked_amount?: bigint | null;
    credit_line?: CreditLine;
    debt?: bigint | null;
    is_blocked?: boolean | null;
    description?: string | null;
    display_name?: string | null;
    metadata?: Record<string, string> | null;
    name_text?: string | null;
    sees_customers?: boolean | null;
    texts_missing?: boolean | null;
    balance: bigint;
    currency: string;
    id: string;
    name?: string | null;
    status: string;
}
export interface ListedParty {
    entry: number;
    kind: string;
    main_name: string;
    name: string;
    programs: string;
    remarks: string;
}
export interface Merchant {
    blocked_amount?: bigint | null;
    credit_line?: CreditLine;
    debt?: bigint | null;
    is_blocked?: boolean | null;
    description?: string | null;
    display_name?: string | null;
    metadata?: Record<string, string> | null;
    name_text?: string | null;
    sees_customers?: boolean | null;
    texts_missing?: boolean | null;
    available: bigint;
    balance: bigint;
    currency: string;
    float: bigint;
    float_low_mark: bigint;
    float_target: bigint;
    id: string;
    name: string;
    on_its_way?: bigint | null;
    paid_in: bigint;
    paid_out: bigint;
    received: bigint;
    refunded: bigint;
    status: string;
    transferred?: bigint | null;
}
export interface MerchantFloat {
    float_low_mark?: bigint;
    float_target: bigint;
}
export interface MerchantList {
    data: Array<Merchant>;
    next?: string | null;
}
export interface MerchantUpdate {
    description?: string | null;
    display_name?: string | null;
    metadata?: Record<string, string> | null;
    sees_customers?: boolean | null;
}
export interface Message {
    base64?: string | null;
    from: number;
    id: string;
    key: string;
    signature: string;
    text?: string | null;
    to: number;
    topic: string;
}
export interface MessageEvent {
    data: Message;
    id: string;
    timestamp: string;
    type: string;
}
export interface MessageReply {
    base64?: string | null;
    is_refusal: boolean;
    key: string;
    signature: string;
    text?: string | null;
}
export interface Mistake {
    line: number;
    text: string;
}
export interface NeededApproval {
    keys: Array<string>;
    rule?: PolicyRule;
    threshold: number;
}
export interface NewAlertDecision {
    block?: boolean;
    reason: string;
}
export interface NewCapture {
    amount: bigint;
    approval?: PaymentSignatures | null;
    currency: string;
    description?: string | null;
    document?: string | null;
    id?: string | null;
    legs?: Array<NewLeg> | null;
    metadata?: Record<string, string> | null;
}
export interface NewClosing {
    currency: string;
    number: number;
}
export interface NewCreditLine {
    account: TypedAccount;
    currency: string;
    lender: string;
    limit: bigint;
}
export interface NewCustomer {
    beside?: string | null;
    currency: string;
    description?: string | null;
    display_name?: string | null;
    metadata?: Record<string, string> | null;
    name: string;
    owner?: string | null;
    purpose?: string | null;
}
export interface NewDocument {
    document: string;
    needs?: Array<string>;
    subject: string;
}
export interface NewExchange {
    approval?: PaymentSignatures | null;
    description?: string | null;
    document?: string | null;
    fee_max?: bigint | null;
    id?: string | null;
    joint_signature?: PaymentSignatures | null;
    metadata?: Record<string, string> | null;
    owner_signature?: string | null;
    quote: string;
    reference?: string | null;
    refund_of?: string | null;
    refunded_before?: bigint | null;
}
export interface NewHitDecision {
    reason: string;
    state: string;
}
export interface NewHold {
    amount: bigint;
    approval?: PaymentSignatures | null;
    currency: string;
    description?: string | null;
    document?: string | null;
    escrow?: HoldEscrow | null;
    fee_max?: bigint | null;
    id?: string | null;
    joint_signature?: PaymentSignatures | null;
    metadata?: Record<string, string> | null;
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
export interface NewLevel {
    evidence?: string | null;
    level: number;
}
export interface NewMerchant {
    currency: string;
    description?: string | null;
    display_name?: string | null;
    metadata?: Record<string, string> | null;
    name: string;
}
export interface NewMerchantKey {
    limits?: Array<AmountLimit>;
    name: string;
    refunds?: boolean;
}
export interface NewMessage {
    base64?: string | null;
    id?: string | null;
    text?: string | null;
    to: string;
    topic: string;
}
export interface NewOrder {
    amount?: bigint | null;
    customer?: string | null;
    document: string;
    expires_ms?: number | null;
    id: string;
    lifts?: LiftedOrder | null;
    measure: OrderMeasure;
    merchant?: string | null;
    regulator: string;
    signatures?: Array<SignerSignature>;
    to?: string | null;
}
export interface NewPayeeCheck {
    payee_name: string;
    to: string;
}
export interface NewPayment {
    amount: bigint;
    approval?: PaymentSignatures | null;
    currency: string;
    description?: string | null;
    document?: string | null;
    fee_max?: bigint | null;
    id?: string | null;
    idempotency_key?: string | null;
    joint_signature?: PaymentSignatures | null;
    kind?: Kind;
    metadata?: Record<string, string> | null;
    owner_signature?: string | null;
    payee?: string | null;
    payee_name?: string | null;
    payee_type?: AccountType | null;
    payer?: string | null;
    payer_type?: AccountType | null;
    reference?: string | null;
    to?: string | null;
}
export type NewPayments = NewPayment | Array<NewPayment>;
export interface NewPolicyRelease {
    canary?: PolicyCanary | null;
    currency?: string | null;
    slots?: PolicySlots | null;
    version?: number | null;
}
export interface NewPolicyVersion {
    name: string;
    text: string;
}
export interface NewQuote {
    payee?: string | null;
    payee_type?: AccountType | null;
    payer?: string | null;
    payer_type?: AccountType | null;
    receive_amount?: bigint | null;
    receive_currency?: string | null;
    refund_of?: string | null;
    send_amount?: bigint | null;
    send_currency?: string | null;
}
export interface NewRefund {
    amount?: bigint;
    approval?: PaymentSignatures | null;
    currency?: string | null;
    customer?: string | null;
    description?: string | null;
    document?: string | null;
    fee_max?: bigint | null;
    id?: string | null;
    joint_signature?: PaymentSignatures | null;
    metadata?: Record<string, string> | null;
    owner_signature?: string | null;
    payment: string;
    reference?: string | null;
    refunded_before?: bigint | null;
    returned_by?: string | null;
}
export interface NewRelease {
    currency: string;
}
export interface NewReplay {
    after?: string | null;
    from?: string | null;
}
export interface NewReversal {
    approval?: PaymentSignatures | null;
    credit?: boolean | null;
    description?: string | null;
    document?: string | null;
    fee_max?: bigint | null;
    id?: string | null;
    joint_signature?: PaymentSignatures | null;
    legs?: Array<ChosenLeg>;
    metadata?: Record<string, string> | null;
    owner_signature?: string | null;
}
export interface NewRotation {
    overlap_seconds?: number | null;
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
    approval?: PaymentSignatures | null;
    currency: string;
    description?: string | null;
    document?: string | null;
    fee_max?: bigint | null;
    id?: string | null;
    joint_signature?: PaymentSignatures | null;
    legs: Array<NewLeg>;
    metadata?: Record<string, string> | null;
    owner_signature?: string | null;
    payer: string;
    payer_type?: AccountType | null;
    reference?: string | null;
}
export interface NewTransaction {
    account: TypedAccount;
    approval?: PaymentSignatures | null;
    currency: string;
    description?: string | null;
    document?: string | null;
    fee_max?: bigint | null;
    id?: string | null;
    joint_signature?: PaymentSignatures | null;
    legs: Array<NewTransactionLeg>;
    metadata?: Record<string, string> | null;
    owner_signature?: string | null;
    reference?: string | null;
}
export interface NewTransactionLeg {
    amount: bigint;
    credit?: boolean | null;
    hold?: string | null;
    label: string;
    payee: TypedAccount;
    payer: TypedAccount;
}
export interface NewVoid {
    approval?: PaymentSignatures | null;
    id?: string | null;
}
export interface NewWebhook {
    after?: string | null;
    alerts?: boolean;
    batch_size?: number | null;
    chain?: number | null;
    clearing?: boolean;
    customer?: string | null;
    from?: string | null;
    merchant?: string | null;
    topics?: Array<string> | null;
    types?: Array<string> | null;
    url: string;
}
export interface NewWithdrawal {
    amount: bigint;
    approval?: PaymentSignatures | null;
    currency: string;
    customer?: string | null;
    description?: string | null;
    fee_max?: bigint | null;
    id?: string | null;
    joint_signature?: PaymentSignatures | null;
    merchant?: string | null;
    metadata?: Record<string, string> | null;
    owner_signature?: string | null;
    reference?: string | null;
}
export interface NewWriteOff {
    account: TypedAccount;
    amount: bigint;
    currency: string;
    written_off_before: bigint;
}
export interface OpenEscrow {
    currency: string;
    id: string;
    payee: string;
    remaining: bigint;
    until: string;
}
export interface OpenReset {
    allowed_from_ms: number;
    document: string;
    signers: SignerKeys;
}
export interface Opened {
    blocked_amount?: bigint | null;
    credit_line?: CreditLine;
    debt?: bigint | null;
    is_blocked?: boolean | null;
    description?: string | null;
    display_name?: string | null;
    metadata?: Record<string, string> | null;
    name_text?: string | null;
    sees_customers?: boolean | null;
    texts_missing?: boolean | null;
    currency: string;
    id: string;
    name: string;
    status: string;
}
export interface OrderDryRun {
    account: string;
    expires_ms: number;
    keys: Array<string>;
    signing_hash: string;
    threshold: number;
}
export interface OrderList {
    data: Array<RegulatorOrder>;
    next?: string | null;
}
export type OrderMeasure = "block" | "block_amount" | "seize" | "lift";
export interface OrderProofFile {
    outcome: Record<string, unknown>;
}
export interface OtherLeg {
    amount: bigint;
    id: string;
    payee: string;
}
export type Outcome = "refused" | "not_accepted" | "unknown";
export interface PartyDetails {
    display_name?: string | null;
    metadata?: Record<string, string> | null;
    name?: string | null;
}
export interface PastBalance {
    account: string;
    at: string;
    balance: bigint;
    currency: string;
    debt: bigint | null;
}
export interface PayeeCheck {
    account?: string | null;
    currency?: string | null;
    name?: string | null;
    needs_approval?: boolean | null;
    reason?: string | null;
    result: string;
}
export interface Payment {
    amount: bigint;
    amount_refunded?: bigint | null;
    capture_of?: string | null;
    captured?: bigint | null;
    code: string;
    currency: string;
    description?: string | null;
    escrow?: HoldEscrow;
    escrow_missing?: boolean | null;
    exchange_of?: string | null;
    fee_of?: string | null;
    fees?: Array<Fee> | null;
    fees_missing?: boolean | null;
    id: string;
    is_foreign?: boolean | null;
    is_open?: boolean | null;
    kind: string;
    label?: string | null;
    leg_of?: string | null;
    metadata?: Record<string, string> | null;
    movement: string;
    other_legs?: Array<OtherLeg> | null;
    payee: string;
    payee_details?: PartyDetails;
    payee_type: AccountType;
    payer: string;
    payer_details?: PartyDetails;
    payer_type: AccountType;
    reference: string;
    reference_text?: string | null;
    refund_of?: string | null;
    released?: bigint | null;
    remaining?: bigint | null;
    replayed?: boolean | null;
    reversal_of?: string | null;
    role?: string | null;
    rule?: PolicyRule;
    seized_by?: string | null;
    state?: string | null;
    status: Status;
    texts_erased?: boolean | null;
    texts_missing?: boolean | null;
    time?: string | null;
    transaction?: string | null;
    until?: string | null;
    url?: string | null;
    void_of?: string | null;
    warning?: string | null;
    withdrawal?: string | null;
}
export interface PaymentDocument {
    document: string;
}
export interface PaymentList {
    data: Array<Payment>;
    index?: IndexCoverage;
    next?: string | null;
}
export interface PaymentPolicies {
    payee?: Array<AppliedPolicy> | null;
    payer?: Array<AppliedPolicy> | null;
}
export interface PaymentSignatures {
    expires_ms: number;
    signatures: Array<SignerSignature>;
}
export interface Policy {
    institution?: number | null;
    name: string;
    newest_version: number;
    owner: PolicyOwner;
    release?: PolicyRelease;
    warning?: string | null;
}
export interface PolicyCanary {
    basis_points: number;
    version: number;
}
export interface PolicyList {
    data: Array<Policy>;
}
export type PolicyOwner = "institution" | "cluster";
export interface PolicyRelease {
    canary?: PolicyCanary;
    currency?: string | null;
    institution?: number | null;
    slots?: PolicySlots;
    time?: string | null;
    version?: number | null;
}
export interface PolicyReleaseList {
    data: Array<PolicyRelease>;
}
export interface PolicyRule {
    name: string;
    owner: PolicyOwner;
    policy: string;
    version: number;
}
export interface PolicySlots {
    first: number;
    last: number;
}
export interface PolicyVersion {
    text: string;
    time: string;
    version: number;
}
export interface PolicyVersionList {
    data: Array<PolicyVersion>;
    next?: string | null;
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
export interface Price {
    dealer: Dealer;
    from: string;
    rate: string;
    receive_max: bigint;
    to: string;
}
export interface Problem {
    code: string;
    outcome: Outcome;
    status: number;
    title: string;
    cause?: string | null;
    detail: string;
    fees?: Array<Fee> | null;
    fees_missing?: boolean | null;
    field?: string | null;
    first_exchange?: Exchange;
    first_id?: string | null;
    id?: string | null;
    mistakes?: Array<Mistake> | null;
    other_legs?: Array<OtherLeg> | null;
    payee_check?: PayeeCheck;
    replayed?: boolean | null;
    restore?: Restore;
    resume?: string | null;
    rule?: PolicyRule;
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
export interface Quote {
    payee: string;
    payee_type: AccountType;
    payer: string;
    payer_type: AccountType;
    rate: string;
    receive_amount: bigint;
    receive_currency: string;
    send_amount: bigint;
    send_currency: string;
    expires: string;
    path: Array<QuoteStep>;
    quote: string;
    refund_of?: string | null;
    refunded_before?: bigint | null;
}
export interface QuoteStep {
    institution: number;
    receive_amount: bigint;
    receive_currency: string;
    send_amount: bigint;
    send_currency: string;
}
export interface RateList {
    data: Array<Price>;
    silent: Array<SilentDealer>;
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
export interface RefundList {
    data: Array<Payment>;
    index: IndexCoverage;
    is_cut: boolean;
}
export interface RegulatorOrder {
    account: string;
    account_type: AccountType;
    amount?: bigint | null;
    document: string;
    id: string;
    is_in_force?: boolean | null;
    lifts?: LiftedOrder;
    measure: OrderMeasure;
    operation: string;
    payment?: string | null;
    regulator: string;
    time?: string | null;
    to?: string | null;
}
export interface RepliedMessage {
    message: Message;
    reply: MessageReply;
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
export interface RevokedKey {
    ended_webhooks: Array<string>;
    id: string;
    warning?: string | null;
    webhooks: Array<string>;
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
export interface ScreeningHit {
    customer?: string | null;
    decision?: Decision;
    effects?: HitEffects;
    found: string;
    id: string;
    listed: ListedParty;
    name?: string | null;
    score: number;
    source: string;
    state: string;
}
export interface ScreeningHitList {
    data: Array<ScreeningHit>;
    next?: string | null;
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
export interface SilentDealer {
    dealer: Dealer;
    reason: string;
}
export interface Split {
    amount: bigint;
    amount_refunded?: bigint | null;
    capture_of?: string | null;
    currency: string;
    fees?: Array<Fee> | null;
    fees_missing?: boolean | null;
    id: string;
    is_complete: boolean;
    legs: Array<Payment>;
    payer: string;
    replayed?: boolean | null;
}
export interface SplitRefund {
    id: string;
    legs: Array<LegRefund>;
    status: SplitRefundStatus;
}
export type SplitRefundStatus = "refunded" | "pending" | "incomplete";
export type Status = "committed" | "pending" | "refused" | "held" | "voided";
export interface StatusOfAccount {
    blocked_amount?: bigint | null;
    credit_line?: CreditLine;
    debt?: bigint | null;
    is_blocked?: boolean | null;
    id: string;
    status: string;
}
export interface Supply {
    currency: string;
    issued: bigint;
    issuer: string;
    redeemed: bigint;
    supply: bigint;
    supply_max: bigint;
}
export interface TagChange {
    add?: Array<string>;
    evidence?: string | null;
    remove?: Array<string>;
}
export interface Transaction {
    account?: string | null;
    currency: string;
    fees: Array<Payment>;
    id: string;
    is_complete: boolean;
    legs: Array<Payment>;
    loans: Array<Payment>;
    replayed?: boolean | null;
    time: string;
}
export interface TypedAccount {
    customer?: string | null;
    merchant?: string | null;
}
export interface Webhook {
    account?: string | null;
    alerts?: boolean | null;
    batch_size?: number | null;
    chain?: number | null;
    clearing?: boolean | null;
    created: string;
    created_by?: WebhookMaker;
    cursor: string;
    failures: number;
    id: string;
    old_secrets_until?: string | null;
    paused_until?: string | null;
    secret?: string | null;
    status: WebhookStatus;
    topics?: Array<string> | null;
    types?: Array<string> | null;
    url: string;
}
export interface WebhookList {
    data: Array<Webhook>;
}
export interface WebhookMaker {
    id: string;
    name: string;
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
export interface Withdrawal {
    account: string;
    account_type: AccountType;
    amount: bigint;
    bank_reference?: string | null;
    currency: string;
    description?: string | null;
    id: string;
    is_lost: boolean;
    is_owed: boolean;
    is_recovered: boolean;
    metadata?: Record<string, string> | null;
    payment?: string | null;
    rebooking_refusal?: string | null;
    reference: string;
    reference_text?: string | null;
    replayed: boolean;
    requested_at: string;
    return_payment?: string | null;
    return_refusal?: string | null;
    returnable_until: string;
    returned_at?: string | null;
    sent_at?: string | null;
    state: string;
    texts_erased: boolean;
    texts_missing: boolean;
}
export interface WithdrawalList {
    data: Array<Withdrawal>;
    next?: string | null;
}
export interface ListAlertsQuery {
    state?: string;
    after?: string;
    limit?: number;
    cursor?: string;
}
export interface ListApiKeysQuery {
    limit?: number;
    cursor?: string;
}
export interface RevokeApiKeyQuery {
    end_webhooks?: boolean;
}
export interface ListClearingEventsQuery {
    after?: string;
    from?: string;
    limit?: number;
}
export interface ListCustomersQuery {
    search?: string;
    metadata?: string;
    limit?: number;
    cursor?: string;
}
export interface GetCustomerBalanceQuery {
    at: string;
    time_zone?: string;
}
export interface GetCustomerStatementQuery {
    from?: string;
    to?: string;
    time_zone?: string;
    format?: "json" | "csv" | "camt.053" | "parquet";
}
export interface DryRunCaptureQuery {
    customer?: string;
}
export interface DryRunVoidQuery {
    customer?: string;
}
export interface DryRunReversalQuery {
    payer?: string;
    payer_type?: "customer" | "merchant" | "issuer";
}
export interface ListEventsQuery {
    customer?: string;
    merchant?: string;
    chain?: number;
    after?: string;
    from?: string;
    limit?: number;
    types?: string;
}
export interface GetExchangeQuery {
    customer?: string;
}
export interface GetHeadroomQuery {
    currency: string;
    member?: string;
}
export interface ListHoldsQuery {
    customer?: string;
    merchant?: string;
    state?: string;
    from?: string;
    before?: string;
    time_zone?: string;
    reference?: string;
    metadata?: string;
    limit?: number;
    cursor?: string;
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
export interface ListIso20022InboxQuery {
    limit?: number;
}
export interface ListMerchantsQuery {
    search?: string;
    metadata?: string;
    limit?: number;
    cursor?: number;
}
export interface GetMerchantBalanceQuery {
    at: string;
    time_zone?: string;
}
export interface ListMerchantKeysQuery {
    limit?: number;
    cursor?: string;
}
export interface GetStatementQuery {
    from?: string;
    to?: string;
    time_zone?: string;
    format?: "json" | "csv" | "camt.053" | "parquet";
}
export interface ListOrdersQuery {
    customer?: string;
    merchant?: string;
    limit?: number;
    cursor?: string;
}
export interface GetOrderProofQuery {
    account: string;
}
export interface ListPaymentsQuery {
    customer?: string;
    merchant?: string;
    from?: string;
    before?: string;
    time_zone?: string;
    status?: string;
    reference?: string;
    limit?: number;
    cursor?: string;
    format?: "json" | "csv";
    kind?: string;
    metadata?: string;
}
export interface GetPaymentQuery {
    payer?: string;
    payer_type?: "customer" | "merchant" | "issuer";
}
export interface GetPaymentDocumentQuery {
    payer?: string;
    payer_type?: "customer" | "merchant" | "issuer";
}
export interface GetPaymentPoliciesQuery {
    payer?: string;
    payer_type?: "customer" | "merchant" | "issuer";
}
export interface ListRefundsQuery {
    payer?: string;
    payer_type?: "customer" | "merchant" | "issuer";
}
export interface ListPolicyReleasesQuery {
    owner?: "institution" | "cluster";
}
export interface ListPolicyVersionsQuery {
    owner?: "institution" | "cluster";
    cursor?: number;
}
export interface ListPositionsQuery {
    currency?: string;
}
export interface ListRatesQuery {
    from?: string;
    to?: string;
}
export interface ListRecordsQuery {
    limit?: number;
    cursor?: number;
}
export interface ListScreeningHitsQuery {
    state?: string;
    limit?: number;
    cursor?: string;
}
export interface GetSplitQuery {
    customer?: string;
}
export interface RefundSplitQuery {
    customer?: string;
}
export interface GetTransactionQuery {
    payer?: string;
    payer_type?: "customer" | "merchant" | "issuer";
}
export interface CreateReversalQuery {
    payer?: string;
    payer_type?: "customer" | "merchant" | "issuer";
}
export interface ListWebhooksQuery {
    created_by?: string;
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
export interface ListWithdrawalsQuery {
    merchant?: string;
    customer?: string;
    state?: string;
    lost?: boolean;
    owed?: boolean;
    from?: string;
    before?: string;
    time_zone?: string;
    limit?: number;
    cursor?: string;
}
export interface ReturnWithdrawalQuery {
    unsent?: boolean;
}
export type Route = "GET /v1/alerts" | "GET /v1/alerts/{id}" | "POST /v1/alerts/{id}/decisions" | "GET /v1/api-keys" | "DELETE /v1/api-keys/{id}" | "GET /v1/assets" | "GET /v1/assets/{currency}/supply" | "GET /v1/assets/{currency}/supply/proof" | "GET /v1/clearing-events" | "POST /v1/credit-lines" | "POST /v1/credit-lines/write-offs" | "GET /v1/customers" | "POST /v1/customers" | "GET /v1/customers/{customer}" | "POST /v1/customers/{customer}" | "GET /v1/customers/{customer}/balance" | "POST /v1/customers/{customer}/close" | "GET /v1/customers/{customer}/compliance" | "POST /v1/customers/{customer}/freeze" | "PUT /v1/customers/{customer}/level" | "DELETE /v1/customers/{customer}/payment-texts" | "GET /v1/customers/{customer}/signers" | "POST /v1/customers/{customer}/signers" | "GET /v1/customers/{customer}/statement" | "POST /v1/customers/{customer}/tags" | "DELETE /v1/customers/{customer}/texts" | "POST /v1/customers/{customer}/unfreeze" | "POST /v1/dry-runs" | "POST /v1/dry-runs/customers/{customer}/signers" | "POST /v1/dry-runs/exchanges" | "POST /v1/dry-runs/holds" | "POST /v1/dry-runs/holds/{id}/captures" | "POST /v1/dry-runs/holds/{id}/void" | "POST /v1/dry-runs/orders" | "POST /v1/dry-runs/refunds" | "POST /v1/dry-runs/splits" | "POST /v1/dry-runs/transactions" | "POST /v1/dry-runs/transactions/{id}/reversals" | "POST /v1/dry-runs/withdrawals" | "GET /v1/events" | "POST /v1/exchanges" | "GET /v1/exchanges/{id}" | "GET /v1/headroom" | "GET /v1/holds" | "POST /v1/holds" | "GET /v1/holds/{id}" | "POST /v1/holds/{id}/captures" | "POST /v1/holds/{id}/void" | "GET /v1/idempotency-keys" | "GET /v1/institutions" | "POST /v1/iso20022" | "GET /v1/iso20022/inbox" | "DELETE /v1/iso20022/inbox/{id}" | "GET /v1/iso20022/transfers/{uetr}" | "GET /v1/merchants" | "POST /v1/merchants" | "GET /v1/merchants/{merchant}" | "POST /v1/merchants/{merchant}" | "GET /v1/merchants/{merchant}/balance" | "POST /v1/merchants/{merchant}/close" | "POST /v1/merchants/{merchant}/float" | "POST /v1/merchants/{merchant}/freeze" | "GET /v1/merchants/{merchant}/keys" | "POST /v1/merchants/{merchant}/keys" | "DELETE /v1/merchants/{merchant}/payment-texts" | "GET /v1/merchants/{merchant}/statement" | "DELETE /v1/merchants/{merchant}/texts" | "POST /v1/merchants/{merchant}/unfreeze" | "POST /v1/messages" | "GET /v1/orders" | "POST /v1/orders" | "GET /v1/orders/{operation}/proof" | "POST /v1/payee-checks" | "GET /v1/payments" | "POST /v1/payments" | "GET /v1/payments/{id}" | "GET /v1/payments/{id}/document" | "GET /v1/payments/{id}/document/proof" | "GET /v1/payments/{id}/policies" | "GET /v1/payments/{id}/proof" | "GET /v1/payments/{id}/refunds" | "DELETE /v1/payments/{id}/texts" | "GET /v1/policies" | "POST /v1/policies" | "DELETE /v1/policies/{name}/release" | "PUT /v1/policies/{name}/release" | "GET /v1/policies/{name}/releases" | "GET /v1/policies/{name}/versions" | "GET /v1/positions" | "GET /v1/problems" | "GET /v1/problems/{code}" | "POST /v1/quotes" | "GET /v1/rates" | "GET /v1/records" | "POST /v1/records" | "GET /v1/records/{subject}" | "POST /v1/records/{subject}/confirmations" | "GET /v1/records/{subject}/proof" | "POST /v1/records/{subject}/withdrawals" | "POST /v1/refunds" | "GET /v1/schemes" | "GET /v1/screening-hits" | "GET /v1/screening-hits/{id}" | "POST /v1/screening-hits/{id}/decisions" | "POST /v1/splits" | "GET /v1/splits/{id}" | "POST /v1/splits/{id}/refunds" | "POST /v1/transactions" | "GET /v1/transactions/{id}" | "POST /v1/transactions/{id}/reversals" | "GET /v1/webhooks" | "POST /v1/webhooks" | "DELETE /v1/webhooks/{id}" | "GET /v1/webhooks/{id}" | "GET /v1/webhooks/{id}/deliveries" | "POST /v1/webhooks/{id}/replays" | "POST /v1/webhooks/{id}/rotations" | "POST /v1/webhooks/{id}/tests" | "GET /v1/windows" | "POST /v1/windows" | "GET /v1/windows/{number}" | "GET /v1/windows/{number}/proof" | "POST /v1/windows/{number}/releases" | "POST /v1/wires" | "GET /v1/withdrawals" | "POST /v1/withdrawals" | "GET /v1/withdrawals/{id}" | "POST /v1/withdrawals/{id}/rebook" | "POST /v1/withdrawals/{id}/return" | "POST /v1/withdrawals/{id}/sent";
