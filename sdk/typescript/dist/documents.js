// The fingerprints of documents. A document itself never leaves your machine.
import { createHash, randomBytes } from "node:crypto";
/** The SHA-256 hash. A salt is hashed before the document, as one line of text. */
export function fingerprint(document, salt) {
    const hash = createHash("sha256");
    if (salt !== undefined) {
        if (!/^[0-9a-f]{64}$/i.test(salt.trimEnd()))
            throw new TypeError("a salt has 64 hexadecimal digits");
        hash.update(`${salt.trimEnd().toLowerCase()}\n`);
    }
    return hash.update(document).digest("hex");
}
/** For a document that could be guessed. Keep it beside the document. */
export function newSalt() {
    return randomBytes(32).toString("hex");
}
