//! Packs: old blocks in an object store.
