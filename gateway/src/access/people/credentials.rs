//! Passwords by Argon2id, one-time codes by RFC 6238, and the queue that bounds their cost.

use std::sync::Arc;
use std::time::Duration;

use argon2::Argon2;
use argon2::password_hash::{PasswordHasher as _, PasswordVerifier};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use totp_rs::{Builder, Secret};
use tributary_client::TimeMs;
use tributary_service::runtime::spawn_blocking;

use crate::problem::Problem;
use crate::problem::catalogue::Code;

pub const PASSWORD_CHARACTERS_MIN: usize = 12;
const PASSWORD_CHARACTERS_MAX: usize = 256;
const SECRET_BYTES: usize = 20;
/// Each takes a thread and 19 MiB.
const TURNS_MAX: usize = 2;
const WAITING_MAX: usize = 64;
/// So callers without credentials cause at most 20 turns a second.
const TURN_TIME_MIN: Duration = Duration::from_millis(100);

/// Every request that checks a password or an invitation waits here before it asks the database.
pub struct SignInQueue {
    waiting: Semaphore,
    turns: Arc<Semaphore>,
}

pub struct Turn(Arc<OwnedSemaphorePermit>);

/// What an authenticator app makes its codes from.
pub struct CodeSecret(pub(super) Vec<u8>);

impl Default for SignInQueue {
    fn default() -> Self {
        Self { waiting: Semaphore::new(WAITING_MAX), turns: Arc::new(Semaphore::new(TURNS_MAX)) }
    }
}

impl SignInQueue {
    pub async fn turn(&self) -> Result<Turn, Problem> {
        let busy = || Code::Overloaded.because("too many people are signing in just now");
        let _place = self.waiting.try_acquire().map_err(|_| busy())?;
        let permit = Arc::clone(&self.turns).acquire_owned().await.map_err(|_| busy())?;
        tokio::time::sleep(TURN_TIME_MIN).await;
        Ok(Turn(Arc::new(permit)))
    }
}

impl Turn {
    pub async fn hash_new(&self, password: &str) -> Result<String, Problem> {
        if !(PASSWORD_CHARACTERS_MIN..=PASSWORD_CHARACTERS_MAX).contains(&password.chars().count())
        {
            return Err(Code::InvalidRequest.because(format!(
                "a password has {PASSWORD_CHARACTERS_MIN} to {PASSWORD_CHARACTERS_MAX} characters"
            )));
        }
        self.hash(password).await
    }

    /// It takes as long without a hash, so the time does not tell whether a person exists.
    pub async fn verify(&self, password: &str, hash: Option<String>) -> Result<bool, Problem> {
        let Some(hash) = hash else { return self.hash(password).await.map(|_| false) };
        let password = password.to_owned();
        self.run(move || {
            PasswordVerifier::<str>::verify_password(&Argon2::default(), password.as_bytes(), &hash)
                .is_ok()
        })
        .await
    }

    async fn hash(&self, password: &str) -> Result<String, Problem> {
        let (password, salt) = (password.to_owned(), rand::random::<[u8; 16]>());
        let hash =
            self.run(move || Argon2::default().hash_password_with_salt(password.as_bytes(), &salt));
        Ok(hash.await?.map_err(failed)?.to_string())
    }

    /// The thread keeps the turn, also if the request is cancelled.
    async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Problem> {
        let turn = Arc::clone(&self.0);
        Ok(spawn_blocking(move || (work(), turn)).await.map_err(failed)?.0)
    }
}

impl CodeSecret {
    #[must_use]
    pub fn generate() -> Self {
        Self(rand::random::<[u8; SECRET_BYTES]>().to_vec())
    }

    #[must_use]
    pub fn from_base32(text: &str) -> Option<Self> {
        let bytes = Secret::try_from_base32(text).ok()?.as_bytes().to_vec();
        (bytes.len() == SECRET_BYTES).then_some(Self(bytes))
    }

    #[must_use]
    pub fn to_base32(&self) -> String {
        Secret::from(self.0.as_slice()).to_base32()
    }

    /// The number of the half minute whose code this is: the present one, or one beside it.
    pub(super) fn step_of(&self, code: &str, now: TimeMs) -> Option<i64> {
        let codes = Builder::new().with_secret(self.0.as_slice()).with_skew(1).build().ok()?;
        codes.check(&code.replace(' ', ""), now.get() / 1_000)?.try_into().ok()
    }
}

fn failed(error: impl std::fmt::Display) -> Problem {
    tracing::error!("a password cannot be hashed: {error}");
    Code::Unavailable.because("the gateway cannot check passwords")
}
