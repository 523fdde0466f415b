/** The SHA-256 hash. A salt is hashed before the document, as one line of text. */
export declare function fingerprint(document: Uint8Array, salt?: string): string;
/** For a document that could be guessed. Keep it beside the document. */
export declare function newSalt(): string;
