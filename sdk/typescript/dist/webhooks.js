// Checks the signature of a delivery, by Standard Webhooks 1.0.
import { createHmac, timingSafeEqual } from "node:crypto";
import { decode } from "./transport.js";
/** The delivery is not from the gateway, was changed, or is too old. */
export class SignatureError extends Error {
    name = "SignatureError";
}
/**
 * `body` is the bytes as they arrived. An event can arrive twice: remember its `id`. Look at its
 * `type` first: `cluster.restored` and `webhook.test` have no `data`.
 */
export function verifyWebhook(secret, headers, body, { toleranceSeconds = 300 } = {}) {
    const key = Buffer.from(secret.replace(/^whsec_/, ""), "base64");
    if (!key.length)
        throw new TypeError("the secret is empty");
    const header = (name) => headers instanceof Headers
        ? (headers.get(name) ?? "")
        : String(Object.entries(headers).find(([it]) => it.toLowerCase() === name)?.[1] ?? "");
    const seconds = header("webhook-timestamp");
    if (!/^[0-9]{1,12}$/.test(seconds))
        throw new SignatureError("the timestamp is missing");
    if (Math.abs(Date.now() / 1_000 - Number(seconds)) > toleranceSeconds) {
        throw new SignatureError("the timestamp is too far from now");
    }
    const tag = createHmac("sha256", key).update(`${header("webhook-id")}.${seconds}.`).update(body);
    const expected = Buffer.from(`v1,${tag.digest("base64")}`);
    const signatures = header("webhook-signature").split(" ").map((it) => Buffer.from(it));
    if (!signatures.some((it) => it.length === expected.length && timingSafeEqual(it, expected))) {
        throw new SignatureError("no signature matches");
    }
    return decode(typeof body === "string" ? body : new TextDecoder().decode(body));
}
/** As `verifyWebhook`, for a webhook that was created with `clearing`. */
export function verifyClearingWebhook(...delivery) {
    return verifyWebhook(...delivery);
}
/** As `verifyWebhook`, for a webhook with `topics`. The body of your response is the reply. */
export function verifyMessageWebhook(...delivery) {
    return verifyWebhook(...delivery);
}
/** As `verifyWebhook`, for a webhook with a `batch_size`. The events are in order. */
export function verifyWebhookBatch(...delivery) {
    const verified = verifyWebhook(...delivery);
    return verified.events ?? [verified];
}
