//! Verifies the signatures of batches and account owners, on many cores. The leader verifies each
//! owner signature only once.
//!
//! ```text
//!  admission ─▶ pool: batch, owners ──good──▶ cache ◀──looks first── execution
//!                      │ wrong batch: refused                          │ the rest
//!                      ▼                                               ▼
//!                  chain thread ───────────────────────────────▶ the same pool
//! ```
//!
//! A leader finds in the cache what it has admitted. A follower admits nothing, so it verifies on
//! the pool. The cache changes how long execution takes, never its outcome: a signature enters it
//! only after it was verified. Every replica also caches the certificates in the proofs of refunds.

mod cache;
mod pool;

pub use pool::SignaturePool;
