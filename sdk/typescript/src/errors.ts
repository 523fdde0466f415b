// Every outcome other than success. None of the four is a subclass of another.

import type { Payment, Problem } from "./models.js";

/** It does not mean "not paid": only `RefusedError` does. */
export abstract class TributaryError extends Error {
  abstract readonly outcome: "pending" | Problem["outcome"];
  readonly code: string | undefined;
  /** The field or header that is wrong. */
  readonly field: string | undefined;

  constructor(message: string, readonly problem?: Problem) {
    super(message);
    this.name = new.target.name;
    this.code = problem?.code;
    this.field = problem?.field ?? undefined;
  }
}

/** It is on its way, and can still be refused. Repeat with the same key, within 24 hours. */
export class PendingError extends TributaryError {
  readonly outcome = "pending";

  constructor(readonly payment: Payment) {
    super(`payment ${payment.id} is pending`);
  }
}

/** The money has not moved and will not. To try again, use a new key. */
export class RefusedError extends TributaryError {
  readonly outcome = "refused";
}

/** This call moved nothing. An earlier call with the same key may have. */
export class NotAcceptedError extends TributaryError {
  readonly outcome = "not_accepted";
}

/** The money may have moved, or may still move. Repeat with the same key, within 24 hours. */
export class UnknownError extends TributaryError {
  readonly outcome = "unknown";
}

export function errorOf(problem: Problem, mayHaveExecuted: boolean): TributaryError {
  const place = problem.field ? ` (field \`${problem.field}\`)` : "";
  const message = `${problem.code}: ${problem.detail}${place}`;
  if (problem.outcome === "refused") return new RefusedError(message, problem);
  // A rejected repetition says nothing about an earlier attempt, unless the key has other content.
  if (problem.outcome === "not_accepted" && (!mayHaveExecuted || problem.status === 422)) {
    return new NotAcceptedError(message, problem);
  }
  return new UnknownError(`outcome unknown: ${message}`, problem);
}
