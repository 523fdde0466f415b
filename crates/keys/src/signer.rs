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
