//! Layer 1: signing keys in files and in PKCS#11 devices.
//!
//! A setting or flag names a key by a path or by a PKCS#11 URI. The file at a path has a seed or
//! such a URI ([`KeySource`]). A [`Signer`] signs with either kind.
//!
//! A device's library is called only on threads of this crate, and every wait for them has a limit.
//! No error, log line or `Debug` output has a seed or a PIN.

mod device;
mod file;
mod library;
mod manage;
mod signer;
mod token;
mod uri;
mod worker;

pub use device::{DeviceError, DeviceKey, DeviceStatus};
pub use file::{KeyError, KeySource, read_signing_key, write_seed};
pub use manage::{create, create_if_missing, create_in_device, move_to_device, public_key};
pub use signer::Signer;
pub use uri::{KeyUri, UriError, is_uri, shown, without_pin};

fn lock<T>(mutex: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}
