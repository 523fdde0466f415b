//! The observer: executes the certified blocks of all chains again, and never votes.
