import { type Problem, type Route } from "./models.js";
export interface Request {
    method: string;
    path: string;
    body?: unknown;
    headers?: Record<string, string>;
}
export declare function decode<T>(text: string): T;
export declare function checkedKey(key: string): string;
/** `name` is the route's parameter. */
export declare function target(route: Route, name?: string, query?: object): Request;
export declare function isUndecided(status: number, problem?: Problem | null): boolean;
/** One attempt has decided nothing. */
export declare class UndecidedError extends Error {
    readonly problem?: Problem | undefined;
    readonly pauseMs: number;
    constructor(reason: string, problem?: Problem | undefined, pauseMs?: number);
}
/** The attempts of one call, which share a deadline. */
export declare class Call {
    #private;
    private readonly url;
    private readonly apiKey;
    private readonly signal?;
    private readonly wantsFinal;
    mayHaveExecuted: boolean;
    constructor(url: string, apiKey: string, deadlineMs: number, signal?: AbortSignal | undefined, wantsFinal?: boolean);
    repeat<T>(attempt: () => Promise<T>, isRepeatable?: boolean): Promise<T>;
    bytes(request: Request): Promise<Uint8Array>;
    json<T>(request: Request): Promise<T>;
    /** One attempt. It gives only the body of a reply with status 2xx. */
    parts(request: Request): AsyncGenerator<Uint8Array, void>;
}
