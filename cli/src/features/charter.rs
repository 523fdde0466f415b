//! `charter`: adopts and changes the charter, under which no member of a consortium acts alone.

pub mod adoption;
pub mod anchor;
pub mod consent;
pub mod in_use;
pub mod proposals;
mod returned;
mod show;
mod trust;
pub mod voting;
mod wind_down;

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use clap::{Args, Subcommand};
use tributary_client::{
    AccountName, ActionClass, Charter, CharterChange, Client, Departure, InstitutionId,
    InstitutionKey, Member, MemberKeys, PublicKey, Requirements,
};
use tributary_reports::charter::{ballots, words};
use tributary_transport::trust::Anchor;
use tributary_types::millis;

use self::consent::GoverningKey;
use self::voting::{Dependencies, ProposalTerms};
use crate::accounts::registry::Institutions;
use crate::admin::deploy::files::write_json;
use crate::exit::tell;
use crate::output::Format;
use crate::times::parse_period;

#[derive(Debug, Subcommand)]
pub enum CharterCommand {
    /// Show the members, and how many must agree to each class of actions.
    Show,
    /// List every administrative act since the adoption, with its signers.
    Log,
    /// First, at each member: make its governing key, and a file without secrets for the operator.
    Init {
        #[command(flatten)]
        key: GoverningKey,
        /// A batch key that stays valid; repeat it for several. By default those in this directory.
        #[arg(long = "batch-key", value_name = "KEY")]
        batch_keys: Vec<PublicKey>,
        /// A CA that may certify this member; repeat it for several. By default the one that has issued
        /// this directory's certificate.
        #[arg(long = "ca", value_name = "FILE")]
        cas: Vec<PathBuf>,
        /// The file to write. By default NAME.member.json.
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
    },
    /// Then, at the operator: propose the charter. Every member must `approve` it.
    Adopt {
        /// The file of `charter init` of every member.
        #[arg(required = true, value_name = "FILE")]
        members: Vec<PathBuf>,
        /// How many members must agree. One moves slots, and a recovery waits for 7 days.
        #[arg(long, value_name = "N")]
        threshold: u16,
        /// Another threshold and delay for one class, such as validators=3 or recovery=2:14d.
        #[arg(long, value_name = "CLASS=N[:DELAY]", value_parser = parse_requirement)]
        require: Vec<GivenRequirement>,
        #[command(flatten)]
        peers: adoption::Peers,
        #[command(flatten)]
        terms: ProposalTerms,
    },
    /// Show or set the anchor, which says whose lists of CAs this machine's processes believe.
    Anchor {
        /// The anchor to set, as `approve` or this command has shown it.
        anchor: Option<Anchor>,
    },
    /// List the accounts that an institution has left behind, or pay them out as its successor.
    WindDown {
        /// The institution that has left.
        name: AccountName,
        /// Void its merchants' holds, redeem every free balance at your issuer, and close the accounts.
        /// Each payout is added to this CSV file before it is sent, and again with its outcome.
        #[arg(long, value_name = "FILE")]
        pay_out: Option<PathBuf>,
        /// Pay nothing out, but credit this payout of the file back, because the bank has returned it.
        #[arg(long, value_name = "PAYMENT", requires = "pay_out")]
        returned: Option<tributary_client::PaymentId>,
    },
    #[command(flatten)]
    Change(ChangeCommand),
    #[command(flatten)]
    Trust(trust::TrustCommand),
}

#[derive(Debug, Subcommand)]
pub enum ChangeCommand {
    /// Change thresholds and delays.
    Amend {
        /// Such as validators=3, recovery=2:14d, or rules=2:0 for no delay.
        #[arg(required = true, value_name = "CLASS=N[:DELAY]", value_parser = parse_requirement)]
        requirements: Vec<GivenRequirement>,
    },
    /// Add an institution as a member.
    Admit(NewKeys),
    /// Replace your own governing key. Your approvals of open proposals lapse.
    ReplaceKey {
        /// The file or PKCS#11 URI of the new key, from `keys new`.
        file: PathBuf,
    },
    /// Replace all keys of a member that has lost them. That member can object during the delay.
    Recover(NewKeys),
    /// Stop the payments from and to a member's accounts.
    Suspend {
        /// The member's name.
        name: AccountName,
    },
    /// End a suspension.
    Reinstate {
        /// The member's name.
        name: AccountName,
    },
    /// Let the pay-out of a former member's accounts pass the cluster's limits and fees. That is final.
    WaiveLimits {
        /// The institution that has left.
        name: AccountName,
    },
    /// Let an institution leave permanently. Unless it approves, this waits as long as a recovery.
    #[command(alias = "leave")]
    Remove {
        /// The institution's name.
        name: AccountName,
        /// The member that pays out and closes its accounts. It must approve.
        #[arg(long, value_name = "NAME")]
        successor: AccountName,
        #[command(flatten)]
        dependencies: Dependencies,
    },
}

#[derive(Debug, Args)]
pub struct NewKeys {
    /// The member's name.
    name: AccountName,
    /// The public key that signs its ballots, from `institutions new-key`.
    #[arg(long, value_name = "KEY")]
    governing_key: PublicKey,
    /// A public key that signs its batches. Repeat the option for several keys.
    #[arg(long = "batch-key", value_name = "KEY", required = true)]
    batch_keys: Vec<PublicKey>,
    /// The certificate of its CA, as PEM. Repeat the option for several. Without it, a recovery keeps
    /// the member's CAs.
    #[arg(long = "ca", value_name = "FILE")]
    cas: Vec<PathBuf>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GivenRequirement {
    class: ActionClass,
    threshold: u16,
    /// `None` keeps the delay.
    delay_ms: Option<u64>,
}

pub async fn run(
    client: impl Future<Output = Result<Client>>,
    root: &Path,
    command: CharterCommand,
    format: Format,
) -> Result<()> {
    if let CharterCommand::Anchor { anchor: Some(given) } = command {
        return anchor::set(root, given);
    }
    let client = &client.await?;
    match command {
        CharterCommand::Anchor { .. } => anchor::show(client, root, format).await,
        CharterCommand::Show => show::charter(client, format).await,
        CharterCommand::WindDown { name, pay_out: Some(journal), returned: Some(id) } => {
            returned::run(client, name, &journal, id).await
        }
        CharterCommand::WindDown { name, pay_out, .. } => {
            wind_down::run(client, name, pay_out.as_deref(), format).await
        }
        CharterCommand::Log => show::log(client, format).await,
        CharterCommand::Init { key, batch_keys, cas, out } => {
            let keys = adoption::state_keys(client, root, &key, batch_keys, &cas).await?;
            let Member { name, governing_key, .. } = keys.member;
            let usual = || format!("{}.member.json", name.as_str().replace('/', "-")).into();
            let out = out.unwrap_or_else(usual);
            write_json(&out, &keys)?;
            tell(&format!(
                "The governing key of {name} is {governing_key}, in {}. Take {} to the operator, for \
                 `charter adopt`.",
                tributary_service::keys::shown(&key.path(root)),
                out.display()
            ));
            Ok(())
        }
        CharterCommand::Adopt { members, threshold, require, peers, terms } => {
            let usual = Requirements::usual(threshold, members.len().try_into()?);
            let members =
                members.iter().map(|it| adoption::read_keys(it)).collect::<Result<_>>()?;
            let action =
                adoption::action(client, root, members, changed(&usual, &require), &peers).await?;
            voting::propose(client, root, vec![action], &terms, format).await
        }
        CharterCommand::Trust(command) => trust::run(client, root, command, format).await,
        CharterCommand::Change(command) => {
            let view = client.admin().governance(client.genesis().hf_chain()).await?.value;
            let change =
                command.change(client, root, &view.charter.context(words::NO_CHARTER)?).await?;
            let is_leaving = matches!(change, CharterChange::Remove(it) if it.institution == client.institution());
            consent::apply(client, root, change.into()).await?;
            if is_leaving {
                tell(ballots::HAS_LEFT);
                return Ok(());
            }
            show::charter(client, format).await
        }
    }
}

impl ChangeCommand {
    async fn change(
        self,
        client: &Client,
        root: &Path,
        charter: &Charter,
    ) -> Result<CharterChange> {
        Ok(match self {
            Self::Amend { requirements } => {
                let new = changed(&charter.requirements, &requirements);
                Charter { requirements: new.clone(), ..charter.clone() }.validate()?;
                CharterChange::Amend(new)
            }
            Self::Admit(new) => {
                let number = Institutions::of(client.clone()).await?.number_for(new.name, None)?;
                let (keys, mut after) = (new.of(number, charter)?, charter.clone());
                after.members.push(keys.member);
                after.validate()?;
                CharterChange::Admit(keys)
            }
            Self::ReplaceKey { file } => {
                let (institution, key) =
                    (client.institution(), crate::admin::keys::tested(&file).await?);
                CharterChange::ReplaceKey(InstitutionKey { institution, key })
            }
            Self::Suspend { name } => {
                let (id, mut after) = (member(charter, name, false)?, charter.clone());
                after.inactive.suspended.push(id);
                after.validate()?;
                CharterChange::Suspend(id)
            }
            Self::Reinstate { name } => CharterChange::Reinstate(member(charter, name, true)?),
            Self::WaiveLimits { name } => {
                CharterChange::WaiveLimits(wind_down::departure(Some(charter), name)?.institution)
            }
            Self::Remove { name, successor, dependencies } => {
                let known = Institutions::of(client.clone()).await?.find(name.as_str())?;
                ensure!(known.name != successor, "{successor} cannot be its own successor");
                let departure = Departure {
                    institution: known.id,
                    name: known.name,
                    successor: member(charter, successor, false)?,
                };
                let mut after = charter.clone();
                after.remove(departure);
                after.validate()?;
                let change = CharterChange::Remove(departure);
                dependencies.check(client, root, Some(charter), &[change.clone().into()]).await?;
                change
            }
            Self::Recover(new) => {
                let known = Institutions::of(client.clone()).await?.find(new.name.as_str())?;
                CharterChange::Recover(new.of(known.id, charter)?)
            }
        })
    }
}

impl NewKeys {
    fn of(self, institution: InstitutionId, charter: &Charter) -> Result<MemberKeys> {
        let Self { name, governing_key, batch_keys, cas } = self;
        ensure!(!batch_keys.contains(&governing_key), "a batch key cannot be the governing key");
        let cas = match charter.trust.member(institution) {
            Some(present) if cas.is_empty() => present.cas.clone(),
            _ => trust::read_cas(&cas)?,
        };
        ensure!(!cas.is_empty(), "{name} needs a CA for its certificates: give it by --ca");
        let keys =
            MemberKeys { member: Member { institution, name, governing_key }, batch_keys, cas };
        let mut after = charter.trust.clone();
        ensure!(!after.would_take_names(&keys), "{name} looks like a machine of another member");
        after.set_member(&keys);
        after.validate()?;
        Ok(keys)
    }
}

/// The member of this name, which must be suspended or not.
fn member(charter: &Charter, name: AccountName, is_suspended: bool) -> Result<InstitutionId> {
    let found = charter.members.iter().find(|it| it.name == name);
    let id = found.with_context(|| format!("{name} is no member: see `charter show`"))?.institution;
    let state = if is_suspended { "not suspended" } else { "suspended" };
    ensure!(charter.is_suspended(id) == is_suspended, "{name} is {state}");
    Ok(id)
}

fn changed(before: &Requirements, given: &[GivenRequirement]) -> Requirements {
    Requirements::new(|class| {
        let mut needed = before.of(class);
        for given in given.iter().filter(|given| given.class == class) {
            needed.threshold = given.threshold;
            needed.delay_ms = given.delay_ms.unwrap_or(needed.delay_ms);
        }
        needed
    })
}

fn parse_requirement(text: &str) -> Result<GivenRequirement, String> {
    let form = "write it as validators=3, or with a delay as recovery=2:14d";
    let (name, rest) = text.split_once('=').ok_or(form)?;
    let classes =
        || format!("the classes are {}", words::list(ActionClass::ALL.map(ActionClass::name)));
    let class = ActionClass::ALL.into_iter().find(|it| it.name() == name).ok_or_else(classes)?;
    let (threshold, delay_ms) = match rest.split_once(':') {
        None => (rest, None),
        Some((threshold, "0")) => (threshold, Some(0)),
        Some((threshold, delay)) => (threshold, Some(millis(parse_period(delay)?))),
    };
    Ok(GivenRequirement { class, threshold: threshold.parse().map_err(|_| form)?, delay_ms })
}
