import type { Payment, Problem } from "./models.js";
/** It does not mean "not paid": only `RefusedError` does. */
export declare abstract class TributaryError extends Error {
    readonly problem?: Problem | undefined;
    abstract readonly outcome: "pending" | Problem["outcome"];
    readonly code: string | undefined;
    /** The field or header that is wrong. */
    readonly field: string | undefined;
    constructor(message: string, problem?: Problem | undefined);
}
/** It is on its way, and can still be refused. Repeat with the same key, within 24 hours. */
export declare class PendingError extends TributaryError {
    readonly payment: Payment;
    readonly outcome = "pending";
    constructor(payment: Payment);
}
/** The money has not moved and will not. To try again, use a new key. */
export declare class RefusedError extends TributaryError {
    readonly outcome = "refused";
}
/** This call moved nothing. An earlier call with the same key may have. */
export declare class NotAcceptedError extends TributaryError {
    readonly outcome = "not_accepted";
}
/** The money may have moved, or may still move. Repeat with the same key, within 24 hours. */
export declare class UnknownError extends TributaryError {
    readonly outcome = "unknown";
}
export declare function errorOf(problem: Problem, mayHaveExecuted: boolean): TributaryError;
