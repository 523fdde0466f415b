//! Layer 4: what routers, relays and the SDK decide: where to send an item, when to repeat it, and
//! whether it may have executed. Also the rights to read, the quotas of institutions, and the way around a
//! broken link.
//!
//! The crate is pure, so the simulator runs the same decisions as the programs. The caller sends,
//! waits and tells the time. `handle_*` takes what came in, and `poll_*` gives what to do next.

/// In the order of a payment's path.
pub mod router {
    pub mod quota;

    pub mod validation;

    pub mod request_part;
    pub mod split_request;

    pub mod retry_state;
    pub mod submission;

    pub mod proved_batch;

    pub mod redirects;
}

/// From chains whose validators may lie.
pub mod reads {
    pub mod chain_trust;

    pub mod confirmed_read;
    mod proofs;

    pub mod aligned_reads;

    #[cfg(test)]
    mod tests;
}

pub mod detour;

pub mod key_aliases;
pub mod known_rules;

pub mod pacing;
pub mod quotas;

pub mod rights;

pub mod relay {
    pub mod cursor;

    pub mod verify;

    pub mod delivered;
}

/// The SDK exports most of it.
#[warn(missing_docs)]
pub mod sdk {
    pub mod cancel;
    pub mod headroom;
    pub mod undecided;

    pub mod verdict;
}
