export * from "./client.js";
export * from "./documents.js";
export { NotAcceptedError, PendingError, RefusedError, TributaryError, UnknownError } from "./errors.js";
export type * from "./models.js";
export * from "./webhooks.js";
