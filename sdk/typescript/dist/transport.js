// JSON with bigint amounts, single requests, and their repetition. No redirect is followed.
import { setTimeout as sleep } from "node:timers/promises";
import { errorOf, TributaryError, UnknownError } from "./errors.js";
import { AMOUNTS } from "./models.js";
/** A stream has a heartbeat every ten seconds. */
const SILENCE_MS_MAX = 30_000;
const PAUSE_MS_MAX = 2_000;
/**
 * The gateway has already waited for headroom or a float. More cover can take hours, and a dealer's
 * trouble needs a new quote.
 */
const NOT_REPEATED = new Set(["no_headroom", "float_too_low", "dealer_unavailable"]);
export function decode(text) {
    return withAmounts(JSON.parse(text));
}
/** Metadata has the caller's own keys, and no amounts. */
function withAmounts(value, field = "") {
    if (typeof value === "string")
        return AMOUNTS.has(field) ? BigInt(value) : value;
    if (Array.isArray(value))
        return value.map((it) => withAmounts(it));
    if (typeof value !== "object" || value === null || field === "metadata")
        return value;
    return Object.fromEntries(Object.entries(value).map(([name, it]) => [name, withAmounts(it, name)]));
}
function encode(body) {
    let metadata;
    return JSON.stringify(body, function (field, value) {
        if (this === metadata)
            return value;
        if (field === "metadata")
            metadata = value;
        if (!AMOUNTS.has(field) || value == null)
            return value;
        // `value` is already a string if the program has given bigint a `toJSON`.
        const amount = this[field];
        if (typeof amount !== "bigint")
            throw new TypeError(`${field} must be a bigint, in minor units`);
        return amount.toString();
    });
}
export function checkedKey(key) {
    // HTTP drops the spaces around a header, so a batch would use another key than one payment.
    if (typeof key !== "string" || !key || key !== key.trim() || /\p{Cc}/u.test(key)) {
        throw new TypeError("a key is required, without control characters or spaces around it");
    }
    return key;
}
/** `name` is the route's parameter. */
export function target(route, name = "", query = {}) {
    // `fetch` would take dots as steps in the path.
    if (route.includes("{") && /^\.{0,2}$/.test(name))
        throw new TypeError("give a name or an id");
    const [method = "", path = ""] = route.split(" ");
    const given = Object.entries(query).filter(([, value]) => value != null);
    const search = given.length ? `?${new URLSearchParams(given).toString()}` : "";
    return { method, path: path.replace(/\{\w+\}/, encodeURIComponent(name)) + search };
}
export function isUndecided(status, problem) {
    if (problem && NOT_REPEATED.has(problem.code))
        return false;
    return status === 409 || status === 429 || status >= 500;
}
/** One attempt has decided nothing. */
export class UndecidedError extends Error {
    problem;
    pauseMs;
    constructor(reason, problem, pauseMs = 0) {
        super(reason);
        this.problem = problem;
        this.pauseMs = pauseMs;
    }
}
/** The attempts of one call, which share a deadline. */
export class Call {
    url;
    apiKey;
    signal;
    wantsFinal;
    mayHaveExecuted = false;
    #deadline;
    constructor(url, apiKey, deadlineMs, signal, wantsFinal = false) {
        this.url = url;
        this.apiKey = apiKey;
        this.signal = signal;
        this.wantsFinal = wantsFinal;
        this.#deadline = performance.now() + deadlineMs;
    }
    async repeat(attempt, isRepeatable = true) {
        for (let backoff = 100;; backoff = Math.min(2 * backoff, PAUSE_MS_MAX)) {
            try {
                return await attempt();
            }
            catch (last) {
                if (!(last instanceof UndecidedError))
                    throw last;
                const pause = Math.max(last.pauseMs, (backoff * (1 + Math.random())) / 2);
                if (!isRepeatable || performance.now() + pause >= this.#deadline) {
                    throw new UnknownError(`outcome unknown: ${last.message}`, last.problem);
                }
                await sleep(pause, undefined, { signal: this.signal });
            }
        }
    }
    async bytes(request) {
        const parts = [];
        for await (const part of this.parts(request))
            parts.push(part);
        return Buffer.concat(parts);
    }
    async json(request) {
        const text = new TextDecoder().decode(await this.bytes(request));
        try {
            return decode(text);
        }
        catch {
            this.mayHaveExecuted = true;
            throw new UndecidedError("the reply is not JSON");
        }
    }
    /** One attempt. It gives only the body of a reply with status 2xx. */
    async *parts(request) {
        const { method, path } = request;
        const body = request.body === undefined ? undefined : encode(request.body);
        const headers = new Headers({ authorization: `Bearer ${this.apiKey}`, "content-type": "application/json" });
        if (this.wantsFinal)
            headers.set("prefer", "final");
        for (const [name, value] of Object.entries(request.headers ?? {})) {
            // `fetch` sends each character as one byte, and the gateway reads UTF-8.
            headers.set(name, Buffer.from(value).toString("latin1"));
        }
        const connection = new AbortController();
        const abort = () => connection.abort();
        const within = (ms, work) => {
            const timer = setTimeout(abort, Math.min(ms, SILENCE_MS_MAX));
            return work.finally(() => clearTimeout(timer));
        };
        const left = () => Math.max(this.#deadline - performance.now(), 1_000);
        this.signal?.throwIfAborted();
        this.signal?.addEventListener("abort", abort);
        try {
            const options = { method, body, headers, redirect: "manual", signal: connection.signal };
            const reply = await within(left(), fetch(this.url + path, options));
            if (!reply.ok)
                throw await within(left(), this.#failure(reply));
            const reader = reply.body?.getReader();
            while (reader) {
                const part = await within(method === "GET" ? SILENCE_MS_MAX : left(), reader.read());
                if (part.done)
                    return;
                yield part.value;
            }
        }
        catch (error) {
            this.signal?.throwIfAborted();
            if (error instanceof TributaryError || error instanceof UndecidedError)
                throw error;
            this.mayHaveExecuted ||= method !== "GET";
            throw new UndecidedError(`no reply: ${String(error instanceof Error && error.cause instanceof Error ? error.cause : error)}`);
        }
        finally {
            this.signal?.removeEventListener("abort", abort);
            abort();
        }
    }
    async #failure(reply) {
        const isProblem = reply.headers.get("content-type")?.startsWith("application/problem+json");
        const document = isProblem ? decode(await reply.text()) : undefined;
        const problem = document?.outcome && document;
        if (isUndecided(reply.status, problem)) {
            this.mayHaveExecuted ||= reply.status !== 429;
            const pauseMs = 1_000 * (Number(reply.headers.get("retry-after")) || 0);
            return new UndecidedError(`status ${reply.status}`, problem, pauseMs);
        }
        if (problem)
            return errorOf(problem, this.mayHaveExecuted);
        return new UnknownError(`outcome unknown: status ${reply.status} is not from a gateway`);
    }
}
