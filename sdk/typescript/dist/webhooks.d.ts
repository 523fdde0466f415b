import type { ClearingEvent, Event, MessageEvent } from "./models.js";
/** The delivery is not from the gateway, was changed, or is too old. */
export declare class SignatureError extends Error {
    name: string;
}
/**
 * `body` is the bytes as they arrived. An event can arrive twice: remember its `id`. Look at its
 * `type` first: `cluster.restored` and `webhook.test` have no `data`.
 */
export declare function verifyWebhook(secret: string, headers: Headers | Record<string, string | string[] | undefined>, body: Uint8Array | string, { toleranceSeconds }?: {
    toleranceSeconds?: number | undefined;
}): Event;
/** As `verifyWebhook`, for a webhook that was created with `clearing`. */
export declare function verifyClearingWebhook(...delivery: Parameters<typeof verifyWebhook>): ClearingEvent;
/** As `verifyWebhook`, for a webhook with `topics`. The body of your response is the reply. */
export declare function verifyMessageWebhook(...delivery: Parameters<typeof verifyWebhook>): MessageEvent;
/** As `verifyWebhook`, for a webhook with a `batch_size`. The events are in order. */
export declare function verifyWebhookBatch(...delivery: Parameters<typeof verifyWebhook>): Event[];
