//! One way to sign, wherever the key is.

use std::path::Path;
use std::sync::Arc;

use tributary_types::{Hash, PublicKey, Signature, SigningKey};

use crate::device::{DeviceError, DeviceKey};
use crate::file::{KeyError, KeySource};
use crate::manage::with_token;
use crate::token::Access;
use crate::uri::KeyUri;

/// A key in memory or in a device. Keep it for as long as you sign: its clones share one session.
#[derive(Debug, Clone)]
pub enum Signer {
    Memory(Arc<SigningKey>),
    Device(Arc<DeviceKey>),
}

impl Signer {
    /// `key` is a PKCS#11 URI, or the path of a key file. Blocks like [`Signer::in_device`].
    pub fn open(key: &Path) -> Result<Self, KeyError> {
        match KeySource::read(key)? {
            KeySource::Seed(seed) => Ok(SigningKey::from_seed(seed).into()),
            KeySource::Device(uri) => Ok(Self::in_device(&uri)?),
        }
    }

    /// Unless the URI has the public key, this asks the device for it and blocks for up to 30 s.
    pub fn in_device(uri: &KeyUri) -> Result<Self, DeviceError> {
        let ask = || with_token(uri, Access::Read, |token| token.public_key());
        let public = uri.public.map_or_else(ask, Ok)?;
        Ok(Self::Device(Arc::new(DeviceKey::new(uri.clone(), public))))
    }

    /// For the structs that have had a field for a key in memory since the first release. With a
    /// device, that field gets a random key which nothing accepts.
    #[must_use]
    pub fn into_fields(self) -> (SigningKey, Option<Arc<DeviceKey>>) {
        match self {
            Self::Memory(key) => (Arc::unwrap_or_clone(key), None),
            Self::Device(key) => (SigningKey::from_seed(rand::random()), Some(key)),
        }
    }

    /// The reverse of [`Signer::into_fields`].
    #[must_use]
    pub fn from_fields(key: &SigningKey, device: Option<&Arc<DeviceKey>>) -> Self {
        device.cloned().map_or_else(|| key.clone().into(), Self::Device)
    }

    #[must_use]
    pub fn public(&self) -> PublicKey {
        match self {
            Self::Memory(key) => key.public(),
            Self::Device(key) => key.public(),
        }
    }

    /// A key in memory signs at once. A device has 5 s, and its signature is verified.
    pub async fn sign(&self, message: &Hash) -> Result<Signature, DeviceError> {
        match self {
            Self::Memory(key) => Ok(key.sign(message)),
            Self::Device(key) => key.sign(message).await,
        }
    }

    #[must_use]
    pub const fn device(&self) -> Option<&Arc<DeviceKey>> {
        match self {
            Self::Memory(_) => None,
            Self::Device(key) => Some(key),
        }
    }
}

impl From<SigningKey> for Signer {
    fn from(key: SigningKey) -> Self {
        Self::Memory(Arc::new(key))
    }
}
