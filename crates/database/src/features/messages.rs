//! Messages between institutions, and confirmation of payee.

mod payee_misses;
