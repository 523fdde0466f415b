//! A hash of JSON that ignores blanks, escapes and the order of members, computed as the text passes.
//!
//! A proof covers only the fields that its type has. So a file must have the same digest as the proof
//! that was read from it. Comparing two trees would take several times the memory of the proof.

use std::io::{self, Write};

use sha2::{Digest as _, Sha256};

/// Far above what any proof has.
const DEPTH_MAX: usize = 64;
const MEMBERS_MAX: usize = 1_024;

/// It does not check the syntax: the digest counts only for a text that a parser has accepted.
#[derive(Default)]
pub struct JsonDigest {
    /// The innermost open object, or the whole text.
    current: Object,
    outer: Vec<Object>,
    /// The open string, from its first quotation mark on.
    string: Vec<u8>,
    is_escaped: bool,
    has_failed: bool,
}

#[derive(Default)]
struct Object {
    members: Vec<[u8; 32]>,
    /// Of the open member.
    hasher: Sha256,
    open_arrays: usize,
}

impl JsonDigest {
    /// `None` if the text exceeds a limit, or has a string that is no Unicode.
    pub fn finish(self) -> Option<[u8; 32]> {
        (!self.has_failed).then(|| self.current.hasher.finalize().into())
    }

    fn take(&mut self, byte: u8) -> Option<()> {
        if !self.string.is_empty() {
            return self.continue_string(byte);
        }
        match byte {
            b' ' | b'\t' | b'\r' | b'\n' => {}
            b'"' => self.string.push(byte),
            b'{' if self.outer.len() == DEPTH_MAX => return None,
            b'{' => self.outer.push(std::mem::take(&mut self.current)),
            b',' if self.current.open_arrays == 0 => self.current.end_member()?,
            b'}' => {
                let mut closed = std::mem::replace(&mut self.current, self.outer.pop()?);
                closed.end_member()?;
                closed.members.sort_unstable();
                self.current.add(b'{', closed.members.as_flattened());
            }
            _ => {
                self.current.open_arrays += usize::from(byte == b'[');
                self.current.open_arrays =
                    self.current.open_arrays.checked_sub(usize::from(byte == b']'))?;
                self.current.hasher.update([byte]);
            }
        }
        Some(())
    }

    fn continue_string(&mut self, byte: u8) -> Option<()> {
        self.string.push(byte);
        if byte == b'"' && !self.is_escaped {
            let text: String = serde_json::from_slice(&self.string).ok()?;
            self.current.add(b'"', text.as_bytes());
            self.string.clear();
        }
        self.is_escaped = byte == b'\\' && !self.is_escaped;
        Some(())
    }
}

impl Object {
    /// With its kind and length, so that no other value gives the same bytes.
    fn add(&mut self, kind: u8, content: &[u8]) {
        self.hasher.update([kind]);
        self.hasher.update((content.len() as u64).to_le_bytes());
        self.hasher.update(content);
    }

    fn end_member(&mut self) -> Option<()> {
        self.members.push(self.hasher.finalize_reset().into());
        (self.members.len() <= MEMBERS_MAX).then_some(())
    }
}

impl Write for JsonDigest {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.has_failed = self.has_failed || bytes.iter().any(|byte| self.take(*byte).is_none());
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn digest(text: &str) -> Option<[u8; 32]> {
        let mut digest = JsonDigest::default();
        text.as_bytes().chunks(3).for_each(|part| digest.write_all(part).unwrap());
        digest.finish()
    }

    #[test]
    fn texts_have_the_same_digest_exactly_if_they_have_the_same_value() {
        let texts = [
            r#"{"a":[1,2],"b":{"c":"é/","d":null}}"#,
            r#" { "b": {"d": null, "\u0063": "\u00e9\/"}, "a": [1, 2] } "#,
            r#"{"a":[2,1],"b":{"c":"é/","d":null}}"#,
            r#"{"a":[12],"b":{"c":"é/","d":null}}"#,
            r#"{"a":[1,2],"b":{"c":"é/"},"d":null}"#,
            r#"{"a":[1,2],"b":{"c":"é/","d":"null"}}"#,
            r#"{"a":[1,2],"b":{"c":"é /","d":null}}"#,
            r#"{"a":"\\","b":"\",{"}"#,
            r#"{"b":"\u0022,{","a":"\u005c"}"#,
            r#"{"a":[{"b":1,"c":2},{}]}"#,
            r#"{"a":[{"c":2,"b":1},{}]}"#,
            r#"{"a":[{},{"b":1,"c":2}]}"#,
            r#"{"a":[{"b":2,"c":1},{}]}"#,
        ];
        let value = |text| serde_json::from_str::<serde_json::Value>(text).unwrap();
        for one in texts {
            for other in texts {
                let is_same = digest(one).unwrap() == digest(other).unwrap();
                assert_eq!(is_same, value(one) == value(other), "{one} and {other}");
            }
        }
    }

    #[test]
    fn a_repeated_member_counts_and_excess_has_no_digest() {
        assert_ne!(digest(r#"{"a":1}"#), digest(r#"{"a":1,"a":1}"#));
        let wide = format!("{{{}}}", r#""a":1,"#.repeat(MEMBERS_MAX));
        for text in ["}", "]", r#""\ud800""#, &"{".repeat(DEPTH_MAX + 1), &wide] {
            assert_eq!(digest(text), None, "{text}");
        }
    }
}
