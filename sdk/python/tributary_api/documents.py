"""The fingerprints of documents. A document itself never leaves your machine."""

import hashlib
import re
import secrets


def fingerprint(document: bytes, salt: str | None = None) -> str:
    """The SHA-256 hash. A salt is hashed before the document, as one line of text."""
    if salt is not None and not re.fullmatch("[0-9a-fA-F]{64}", salt.rstrip()):
        raise ValueError("a salt has 64 hexadecimal digits")
    digest = hashlib.sha256(b"" if salt is None else f"{salt.rstrip().lower()}\n".encode())
    digest.update(document)
    return digest.hexdigest()


def new_salt() -> str:
    """For a document that could be guessed. Keep it beside the document."""
    return secrets.token_hex(32)
