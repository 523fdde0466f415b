//! The commands for customers, merchants, assets and institutions.

pub(crate) mod credit;
pub(crate) mod currencies;
mod manage;
mod merchant;
pub(crate) mod merchants;
pub(crate) mod names;
pub(crate) mod registry;
mod signers;
mod statement;
pub(crate) mod users;
