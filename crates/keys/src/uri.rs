//! PKCS#11 URIs (RFC 7512) that name one private key.
//!
//! An unknown attribute is an error: to ignore it could select another key. No error quotes the URI,
//! because a mistyped one can have its PIN anywhere.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use percent_encoding::percent_decode_str;
use thiserror::Error;
use tributary_types::PublicKey;

const SCHEME: &str = "pkcs11:";
const URI_BYTES_MAX: usize = 4_096;
const PIN_VALUE: &str = "pin-value";
const PUBLIC_KEY: &str = "x-public-key";
const WRAPPABLE: &str = "x-wrappable";
const IN_PATH: &[&str] =
    &["token", "manufacturer", "model", "serial", "slot-id", "object", "id", "type"];
const IN_QUERY: &[&str] = &["module-path", "pin-source", PIN_VALUE, PUBLIC_KEY, WRAPPABLE];

/// A key in a device. `Display` and `Debug` show only the part before the `?`.
#[derive(Clone)]
pub struct KeyUri {
    text: String,
    pub(crate) module: PathBuf,
    /// Label, manufacturer, model and serial number.
    pub(crate) token: [Option<String>; 4],
    pub(crate) slot: Option<u64>,
    pub(crate) label: Option<Vec<u8>>,
    pub(crate) id: Option<Vec<u8>>,
    pub(crate) pin: Option<Pin>,
    /// With it, a process starts while the device is away.
    pub(crate) public: Option<PublicKey>,
    /// A new key may leave the device under a wrapping key.
    pub(crate) is_wrappable: bool,
}

#[derive(Clone)]
pub(crate) enum Pin {
    Value(String),
    File(PathBuf),
}

#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("the PKCS#11 URI {0}")]
pub struct UriError(String);

/// Whether a setting or flag has a URI in the place of a path.
#[must_use]
pub fn is_uri(key: &Path) -> bool {
    after_scheme(&key.to_string_lossy()).is_some()
}

/// The path or URI of a key, for messages.
#[must_use]
pub fn shown(key: &Path) -> String {
    without_pin(&key.to_string_lossy())
}

/// Cuts off a text where the PIN of a URI would begin.
#[must_use]
pub fn without_pin(text: &str) -> String {
    match text.to_ascii_lowercase().find(PIN_VALUE) {
        Some(start) => format!("{}{PIN_VALUE}=…", &text[..start]),
        None => text.to_owned(),
    }
}

impl KeyUri {
    /// The content of a key file. It has the PIN if the URI has.
    pub(crate) fn file_text(&self, public: PublicKey) -> String {
        match self.public {
            Some(_) => format!("{}\n", self.text),
            None => format!("{}&{PUBLIC_KEY}={public}\n", self.text),
        }
    }
}

impl FromStr for KeyUri {
    type Err = UriError;

    fn from_str(text: &str) -> Result<Self, UriError> {
        let Some(rest) = after_scheme(text) else { return wrong("must begin with pkcs11:") };
        if text.len() > URI_BYTES_MAX || text.contains(char::is_control) {
            return wrong(format!("must be one line of at most {URI_BYTES_MAX} bytes"));
        }
        let (path, query) = rest.split_once('?').unwrap_or((rest, ""));
        let mut all = Attributes::default();
        all.add(path, ';', IN_PATH, "before")?;
        all.add(query, '&', IN_QUERY, "after")?;
        let (label, id) = (all.0.remove("object"), all.0.remove("id"));
        if label.is_none() && id.is_none() {
            return wrong("needs object=LABEL or id=ID, to name the key");
        }
        if all.0.get("type").is_some_and(|kind| kind != b"private") {
            return wrong("can have no other type than private");
        }
        let Some(module) = all.path("module-path")? else {
            return wrong("needs ?module-path=FILE, the library of the device's maker");
        };
        let pin = match (all.parsed(PIN_VALUE, "text")?, all.path("pin-source")?) {
            (Some(_), Some(_)) => return wrong("gives the PIN in two ways"),
            (value, file) => value.map(Pin::Value).or(file.map(Pin::File)),
        };
        let word = |name| all.parsed(name, "text");
        Ok(Self {
            text: text.to_owned(),
            module,
            token: [word("token")?, word("manufacturer")?, word("model")?, word("serial")?],
            slot: all.parsed("slot-id", "a decimal number")?,
            label,
            id,
            pin,
            public: all.parsed(PUBLIC_KEY, "64 hexadecimal digits")?,
            is_wrappable: all.parsed(WRAPPABLE, "true or false")?.unwrap_or(false),
        })
    }
}

impl fmt::Display for KeyUri {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.text.split('?').next().unwrap_or_default())
    }
}

impl fmt::Debug for KeyUri {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "KeyUri({self})")
    }
}

/// Decoded values by name.
#[derive(Default)]
struct Attributes(BTreeMap<&'static str, Vec<u8>>);

impl Attributes {
    fn add(
        &mut self,
        part: &str,
        separator: char,
        known: &[&'static str],
        side: &str,
    ) -> Result<(), UriError> {
        for (place, attribute) in (1..).zip(part.split(separator).filter(|it| !it.is_empty())) {
            let (name, value) = attribute.split_once('=').unwrap_or((attribute, ""));
            let Some(name) = known.iter().find(|it| it.eq_ignore_ascii_case(name)) else {
                let known = known.join(", ");
                return wrong(format!(
                    "has an unknown attribute at place {place} {side} the `?`. Known there: {known}"
                ));
            };
            // After a wrong separator, the PIN would be shown as a part of this value.
            if *name != PIN_VALUE && value.contains('=') {
                return wrong(format!(
                    "has `=` in the value of {name}: write it as %3D, and separate attributes by \
                     `;` before the `?` and by `&` after it"
                ));
            }
            let is_escape = |it: &str| it.get(..2).is_some_and(|it| hex::decode(it).is_ok());
            if value.is_empty() || !value.split('%').skip(1).all(is_escape) {
                return wrong(format!(
                    "needs a value for {name}, with two hexadecimal digits after each `%`"
                ));
            }
            if self.0.insert(name, percent_decode_str(value).collect()).is_some() {
                return wrong(format!("has {name} twice"));
            }
        }
        Ok(())
    }

    fn parsed<T: FromStr>(&self, name: &str, expected: &str) -> Result<Option<T>, UriError> {
        let Some(bytes) = self.0.get(name) else { return Ok(None) };
        match str::from_utf8(bytes).ok().and_then(|text| text.parse().ok()) {
            None => wrong(format!("needs {expected} as {name}")),
            value => Ok(value),
        }
    }

    fn path(&self, name: &str) -> Result<Option<PathBuf>, UriError> {
        let Some(text) = self.parsed::<String>(name, "a path")? else { return Ok(None) };
        let path = text.strip_prefix("file://").or(text.strip_prefix("file:")).unwrap_or(&text);
        match path.starts_with('/') {
            true => Ok(Some(path.into())),
            false => wrong(format!("needs an absolute path as {name}")),
        }
    }
}

fn after_scheme(text: &str) -> Option<&str> {
    let (scheme, rest) = text.split_at_checked(SCHEME.len())?;
    scheme.eq_ignore_ascii_case(SCHEME).then_some(rest)
}

fn wrong<T>(rule: impl Into<String>) -> Result<T, UriError> {
    Err(UriError(rule.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_decoded_and_the_query_is_not_shown() {
        let name = "pkcs11:token=My%20bank;slot-id=7;id=%00%ff;type=private";
        let uri: KeyUri = format!("{name}?module-path=/a.so&pin-value=s%26=t").parse().unwrap();
        assert_eq!((uri.token[0].as_deref(), uri.slot), (Some("My bank"), Some(7)));
        assert_eq!(uri.id, Some(vec![0, 255]));
        assert!(matches!(&uri.pin, Some(Pin::Value(pin)) if pin == "s&=t"));
        assert_eq!(format!("{uri} {uri:?}"), format!("{name} KeyUri({name})"));
        let public = PublicKey::from_bytes([3; 32]);
        let again: KeyUri = uri.file_text(public).trim_end().parse().unwrap();
        assert_eq!((again.public, again.file_text(public)), (Some(public), uri.file_text(public)));
    }

    #[test]
    fn a_mistake_is_named_and_never_shows_the_pin() {
        for (rest, expected) in [
            ("token=a?module-path=/a&pin-value=hunter2", "needs object="),
            ("object=a?pin-value=hunter2", "needs ?module-path"),
            ("object=a;pin-value=hunter2", "place 2 before"),
            ("object=a&pin-value=hunter2?module-path=/a", "`=` in the value of object"),
            ("object=a?module-path=/a;pin=hunter2", "`=` in the value of module-path"),
            ("object=a?module-path=/a&pin-value=x&hunter2", "place 3 after"),
            ("object=a?module-path=/a&pin-source=hunter2", "absolute path as pin-source"),
            ("object=a?module-path=/a&pin-value=hunter2%", "after each `%`"),
            ("object=a?module-path=/a&pin-value=hunter2&pin-source=file:/p", "in two ways"),
            ("object=a;object=b?module-path=/a", "object twice"),
            ("object=a;type=cert?module-path=/a", "no other type"),
            ("object=a;slot-id=x?module-path=/a", "decimal number as slot-id"),
            ("object=a?module-path=/a\nhunter2", "one line"),
        ] {
            let error = format!("pkcs11:{rest}").parse::<KeyUri>().unwrap_err().to_string();
            assert!(error.contains(expected) && !error.contains("hunter2"), "{rest}: {error}");
        }
        assert_eq!(shown(Path::new("pkcs:id=ä?PIN-value=hunter2")), "pkcs:id=ä?pin-value=…");
    }
}
