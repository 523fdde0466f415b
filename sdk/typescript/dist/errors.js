// Every outcome other than success. None of the four is a subclass of another.
/** It does not mean "not paid": only `RefusedError` does. */
export class TributaryError extends Error {
    problem;
    code;
    /** The field or header that is wrong. */
    field;
    constructor(message, problem) {
        super(message);
        this.problem = problem;
        this.name = new.target.name;
        this.code = problem?.code;
        this.field = problem?.field ?? undefined;
    }
}
/** It is on its way, and can still be refused. Repeat with the same key, within 24 hours. */
export class PendingError extends TributaryError {
    payment;
    outcome = "pending";
    constructor(payment) {
        super(`payment ${payment.id} is pending`);
        this.payment = payment;
    }
}
/** The money has not moved and will not. To try again, use a new key. */
export class RefusedError extends TributaryError {
    outcome = "refused";
}
/** This call moved nothing. An earlier call with the same key may have. */
export class NotAcceptedError extends TributaryError {
    outcome = "not_accepted";
}
/** The money may have moved, or may still move. Repeat with the same key, within 24 hours. */
export class UnknownError extends TributaryError {
    outcome = "unknown";
}
export function errorOf(problem, mayHaveExecuted) {
    const place = problem.field ? ` (field \`${problem.field}\`)` : "";
    const message = `${problem.code}: ${problem.detail}${place}`;
    if (problem.outcome === "refused")
        return new RefusedError(message, problem);
    // A rejected repetition says nothing about an earlier attempt, unless the key has other content.
    if (problem.outcome === "not_accepted" && (!mayHaveExecuted || problem.status === 422)) {
        return new NotAcceptedError(message, problem);
    }
    return new UnknownError(`outcome unknown: ${message}`, problem);
}
