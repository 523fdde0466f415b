//! Encrypts what is given to a store, with ChaCha20-Poly1305 and a key from a file.
//!
//! The result is a random nonce, the encrypted content, and a tag. The tag covers a label too, such as
//! the object's name. So content that is changed, cut or moved to another name is refused.

use std::fs;
use std::path::{Path, PathBuf};

use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use thiserror::Error;

#[derive(Debug, Error)]
pub enum KeyError {
    #[error("{}: {source}", path.display())]
    Io { path: PathBuf, source: std::io::Error },
    #[error("{} does not hold a key of 64 hexadecimal digits", .0.display())]
    NoKey(PathBuf),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("it cannot be decrypted: the key is another one, or the content is damaged")]
pub struct Undecryptable;

#[derive(Debug, Clone)]
pub struct EncryptionKey(LessSafeKey);

impl EncryptionKey {
    /// Reads a secret of 64 hexadecimal digits. Each `purpose` derives another key from it.
    ///
    /// # Errors
    /// [`KeyError`].
    pub fn read(path: &Path, purpose: &str) -> Result<Self, KeyError> {
        let text = fs::read_to_string(path);
        let text = text.map_err(|source| KeyError::Io { path: path.to_owned(), source })?;
        let mut secret = [0; 32];
        hex::decode_to_slice(text.trim(), &mut secret)
            .map_err(|_| KeyError::NoKey(path.to_owned()))?;
        Ok(Self::derive(&secret, purpose))
    }

    #[must_use]
    pub fn derive(secret: &[u8; 32], purpose: &str) -> Self {
        let key = UnboundKey::new(&CHACHA20_POLY1305, &blake3::derive_key(purpose, secret));
        Self(LessSafeKey::new(key.expect("the key has 32 bytes")))
    }

    #[must_use]
    pub fn encrypt(&self, label: &str, content: &[u8]) -> Vec<u8> {
        let nonce = rand::random::<[u8; NONCE_LEN]>();
        let mut out = Vec::with_capacity(NONCE_LEN + content.len() + CHACHA20_POLY1305.tag_len());
        out.extend_from_slice(&nonce);
        out.extend_from_slice(content);
        let unique = Nonce::assume_unique_for_key(nonce);
        let tag =
            self.0.seal_in_place_separate_tag(unique, Aad::from(label), &mut out[NONCE_LEN..]);
        out.extend_from_slice(tag.expect("the content is below 256 GiB").as_ref());
        out
    }

    /// # Errors
    /// [`Undecryptable`].
    pub fn decrypt(&self, label: &str, encrypted: &[u8]) -> Result<Vec<u8>, Undecryptable> {
        let (nonce, rest) = encrypted.split_first_chunk::<NONCE_LEN>().ok_or(Undecryptable)?;
        let (nonce, mut content) = (Nonce::assume_unique_for_key(*nonce), rest.to_vec());
        let opened = self.0.open_in_place(nonce, Aad::from(label), &mut content);
        let length = opened.map_err(|_| Undecryptable)?.len();
        content.truncate(length);
        Ok(content)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn content_opens_only_unchanged_under_its_label_and_with_its_key() {
        let key = EncryptionKey::derive(&[1; 32], "a");
        let encrypted = key.encrypt("name", b"ann pays the bakery");
        assert_eq!(key.decrypt("name", &encrypted).unwrap(), b"ann pays the bakery");
        assert!(!encrypted.windows(6).any(|part| part == b"bakery"));
        assert_eq!(key.decrypt("other", &encrypted), Err(Undecryptable));
        for other in [EncryptionKey::derive(&[2; 32], "a"), EncryptionKey::derive(&[1; 32], "b")] {
            assert_eq!(other.decrypt("name", &encrypted), Err(Undecryptable));
        }
        for place in 0..encrypted.len() {
            let mut changed = encrypted.clone();
            changed[place] ^= 1;
            assert_eq!(key.decrypt("name", &changed), Err(Undecryptable));
            assert_eq!(key.decrypt("name", &encrypted[..place]), Err(Undecryptable));
        }
    }
}
