//! The command line of `tributary-verify`. It is read by hand, so that the program stays small.

use std::ffi::OsString;
use std::path::PathBuf;

use tributary_chain::record::DocumentFingerprint;

pub const HELP: &str = "\
Checks proofs of a Tributary cluster with its genesis file alone.

Usage: tributary-verify [OPTIONS] GENESIS PROOF...

Options:
  --epochs FILE      A file of `tributary proofs epochs --record`. Proofs of blocks that a restore has
                     lost are refused.
  --state FILE       Remember validators and epochs in this file, and accept nothing newer from
                     replaced keys. It is created if it is missing.
  --document FILE    Each proof must show that this document is confirmed in its record, or that the
                     payment with it was carried out.
  --salt FILE        The document's salt.
  --fingerprint HEX  In place of the document: its fingerprint, as `sha256sum` prints it.
  --json             Write one line of JSON for each proof.
  -h, --help         Print this text.
  -V, --version      Print the version.

Exit code 0: every proof holds. 1: a proof or the record of epochs is refused. 2: wrong usage.
3: a file could not be read or written, or the genesis, the salt or the state is invalid.
A proof that holds can be of a refused payment, so read what it says.";

pub enum Request {
    Help,
    Version,
    Verify(Box<Arguments>),
}

#[derive(Default)]
pub struct Arguments {
    pub genesis: PathBuf,
    pub proofs: Vec<PathBuf>,
    pub epochs: Option<PathBuf>,
    pub state: Option<PathBuf>,
    pub document: Option<PathBuf>,
    pub salt: Option<PathBuf>,
    pub fingerprint: Option<DocumentFingerprint>,
    pub is_json: bool,
}

/// An error is a sentence.
pub fn read(mut words: impl Iterator<Item = OsString>) -> Result<Request, String> {
    let (mut it, mut files, mut fingerprint) = (Arguments::default(), Vec::new(), None);
    while let Some(word) = words.next() {
        if !word.as_encoded_bytes().starts_with(b"-") {
            files.push(PathBuf::from(word));
            continue;
        }
        let word = word.to_str().ok_or("an option is not UTF-8")?;
        let (name, value) = word.split_once('=').map_or((word, None), |it| (it.0, Some(it.1)));
        let place = match (name, value) {
            ("-h" | "--help", None) => return Ok(Request::Help),
            ("-V" | "--version", None) => return Ok(Request::Version),
            ("--json", None) => {
                it.is_json = true;
                continue;
            }
            ("--", None) => break,
            ("--epochs", _) => &mut it.epochs,
            ("--state", _) => &mut it.state,
            ("--document", _) => &mut it.document,
            ("--salt", _) => &mut it.salt,
            ("--fingerprint", _) => &mut fingerprint,
            _ => return Err(format!("there is no option {word:?}")),
        };
        let value = value.map(OsString::from).or_else(|| words.next()).filter(|it| !it.is_empty());
        if place.replace(value.ok_or_else(|| format!("{name} needs a value"))?.into()).is_some() {
            return Err(format!("{name} is given twice"));
        }
    }
    files.extend(words.map(PathBuf::from));
    if files.len() < 2 {
        return Err("give the genesis file and at least one proof".to_owned());
    }
    (it.genesis, it.proofs) = (files.remove(0), files);
    let fingerprint = fingerprint.map(|text| text.to_string_lossy().parse()).transpose();
    it.fingerprint = fingerprint.map_err(|error| format!("--fingerprint: {error}"))?;
    match (&it.document, &it.salt, it.fingerprint) {
        (Some(_), _, Some(_)) => Err("give --document or --fingerprint, not both".to_owned()),
        (None, Some(_), _) => Err("--salt needs --document".to_owned()),
        _ => Ok(Request::Verify(Box::new(it))),
    }
}
