// Client for the HTTP API of Tributary.
export * from "./client.js";
export * from "./documents.js";
export { NotAcceptedError, PendingError, RefusedError, TributaryError, UnknownError } from "./errors.js";
export * from "./webhooks.js";
