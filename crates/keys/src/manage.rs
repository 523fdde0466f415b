//! Makes keys, and moves them into devices. No key is ever overwritten. These calls block.

use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::Duration;

use tributary_files::PRIVATE_MODE;
use tributary_types::{PublicKey, SigningKey};

use crate::device::{DeviceError, PROBE, no_answer};
use crate::file::{KeyError, KeySource, parse_uri, write_seed};
use crate::signer::Signer;
use crate::token::{Access, Token};
use crate::uri::{KeyUri, is_uri, shown};
use crate::worker::spawn;

const DEVICE_WAIT: Duration = Duration::from_secs(30);

/// The public key of a URI or a key file.
pub fn public_key(key: &Path) -> Result<PublicKey, KeyError> {
    Ok(Signer::open(key)?.public())
}

/// Makes a new key: in the device if `key` is a URI, and otherwise in that file.
pub fn create(key: &Path) -> Result<PublicKey, KeyError> {
    if is_uri(key) {
        return Ok(generate(&parse_uri(key)?)?);
    }
    let seed = rand::random();
    write_seed(key, &seed).map(|()| SigningKey::from_seed(seed).public())
}

pub fn create_if_missing(key: &Path) -> Result<PublicKey, KeyError> {
    let exists = match is_uri(key) {
        true => with_token(&parse_uri(key)?, Access::Read, |token| token.has_key())?,
        false => key.exists(),
    };
    if exists { public_key(key) } else { create(key) }
}

/// Makes a new key in a device, and a key file that names it.
pub fn create_in_device(file: &Path, uri: &KeyUri) -> Result<PublicKey, KeyError> {
    let io = KeyError::io(file);
    // Found out first, so that these mistakes leave no key behind.
    if file.exists() {
        return Err(io(ErrorKind::AlreadyExists.into()));
    }
    std::fs::metadata(file.with_file_name(".")).map_err(io)?;
    let public = generate(uri)?;
    tributary_files::create(file, uri.file_text(public), PRIVATE_MODE).map_err(io)?;
    Ok(public)
}

/// Puts a file's key into a device. Once the device has signed with it, the URI replaces the seed in
/// the file. If the device has the key already, only the file changes.
pub fn move_to_device(file: &Path, uri: &KeyUri) -> Result<PublicKey, KeyError> {
    let io = KeyError::io(file);
    let target = file.canonicalize().map_err(io)?;
    let before = target.metadata().map_err(io)?;
    let (seed, public) = match KeySource::read(file)? {
        KeySource::Seed(seed) => (Some(seed), SigningKey::from_seed(seed).public()),
        KeySource::Device(old) => (None, Signer::in_device(&old)?.public()),
    };
    if uri.public.is_some_and(|stated| stated != public) {
        return Err(DeviceError::new(uri, format!("x-public-key must be {public}")).into());
    }
    let no_seed = format!("the key of {} is in another device, and cannot leave it", shown(file));
    with_token(uri, Access::Write, move |token| {
        if !token.has_key()? {
            token.import(seed.ok_or(no_seed)?)?;
        } else if token.public_key().is_ok_and(|found| found != public) {
            return Err("the token has another key of that name".to_owned());
        }
        token.sign(public, &PROBE)
    })?;
    // The file has its owner at every moment.
    let next = target.with_added_extension("next");
    tributary_files::replace(&next, uri.file_text(public), before.mode() & 0o770).map_err(io)?;
    std::os::unix::fs::lchown(&next, Some(before.uid()), Some(before.gid())).map_err(io)?;
    tributary_files::rename(&next, &target).map_err(io)?;
    Ok(public)
}

fn generate(uri: &KeyUri) -> Result<PublicKey, DeviceError> {
    if uri.public.is_some() {
        return Err(DeviceError::new(uri, "a new key can have no x-public-key".to_owned()));
    }
    with_token(uri, Access::Write, |token| {
        if token.has_key()? {
            return Err("the token has a key of that name already".to_owned());
        }
        token.generate()?;
        let public = token.public_key()?;
        token.sign(public, &PROBE).map(|_| public)
    })
}

/// Runs `work` in a session and on a thread of its own.
pub(crate) fn with_token<T: Send + 'static>(
    uri: &KeyUri,
    access: Access,
    work: impl FnOnce(&mut Token) -> Result<T, String> + Send + 'static,
) -> Result<T, DeviceError> {
    let ((reply, result), own) = (crossbeam_channel::bounded(1), uri.clone());
    // The caller may have given up.
    spawn(uri.to_string(), move || {
        drop(reply.send(Token::open(&own, access).and_then(|mut it| work(&mut it))))
    })
    .and_then(|()| result.recv_timeout(DEVICE_WAIT).map_err(|_| no_answer(DEVICE_WAIT))?)
    .map_err(|reason| DeviceError::new(uri, reason))
}
