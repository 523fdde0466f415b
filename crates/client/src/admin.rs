//! Administration: accounts and the registry, and the rules, validators and state of the cluster.

pub(crate) mod blocks;
pub(crate) mod books;
pub(crate) mod chains;
pub(crate) mod channels;
pub(crate) mod clock;
mod credit;
pub(crate) mod engines;
pub(crate) mod evidence;
mod first_use;
mod gateways;
mod interval;
pub(crate) mod opening;
pub(crate) mod operations;
pub(crate) mod rules;
pub(crate) mod shape;
pub(crate) mod signers;
pub(crate) mod topology;
mod validators;

use crate::Client;

/// The calls that administer a cluster or look into it. [`Client::admin`] returns this.
///
/// | subject | methods |
/// | --- | --- |
/// | accounts, merchants and the registry | [`apply`](Self::apply), [`operate`](Self::operate), [`open_users`](Self::open_users) |
/// | credit lines | [`change_credit`](Self::change_credit) |
/// | the keys of an account | [`signers`](Self::signers), [`change_signers`](Self::change_signers) |
/// | the rules of the chains | [`rules`](Self::rules), [`upgrade_rules`](Self::upgrade_rules), [`change_limits`](Self::change_limits) |
/// | chains and slots | [`shape`](Self::shape), [`change_shape`](Self::change_shape) |
/// | validators | [`validators`](Self::validators), [`change_validators`](Self::change_validators) |
/// | consensus | [`engines`](Self::engines), [`evidence`](Self::evidence) |
/// | health | [`chains`](Self::chains), [`channels`](Self::channels), [`clock_offset`](Self::clock_offset) |
/// | audit | [`books`](Self::books), [`blocks`](Self::blocks), [`prove_block`](Self::prove_block) |
///
/// ```no_run
/// # use tributary_client::*;
/// # async fn example(client: &Client, gbp: AssetId) -> Result<(), Box<dyn std::error::Error>> {
/// let admin = client.admin();
/// admin.apply(admin.merchant_opening(&"florist".parse()?, gbp, FloatPolicy::default())).await?;
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone, Copy)]
pub struct Admin<'a> {
    pub(crate) client: &'a Client,
}

/// # Administration
impl Client {
    /// The calls for administration. The client's certificate decides which of them succeed.
    #[must_use]
    pub const fn admin(&self) -> Admin<'_> {
        Admin { client: self }
    }
}
