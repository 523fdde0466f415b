//! `assets` and `institutions`: lists and changes the registry.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use clap::Subcommand;
use serde_json::json;
use tributary_client::{
    AccountName, AdminAction, AskError, AssetCode, AssetEntry, Client, InstitutionEntry,
    InstitutionId, InstitutionKey, PublicKey, RegistryChange,
};
use tributary_ledger::Registry;
use tributary_service::keys;

use crate::accounts::currencies::{self, DECIMALS_MAX};
use crate::accounts::names::parse_currency;
use crate::admin::keys::print_key;
use crate::connect::connect;
use crate::features::charter::consent::apply;
use crate::features::clearing::decide::BackingOptions;
use crate::output::{Format, Rows, print, print_all_or_one};

#[derive(Debug, Subcommand)]
pub enum AssetsCommand {
    /// List all assets.
    List,
    /// Show one asset.
    Show {
        /// Its code, such as GBP.
        #[arg(value_parser = parse_currency)]
        code: AssetCode,
    },
    /// Add an asset. It can never be changed or removed.
    Add {
        /// Its code of ISO 4217, such as JPY, or a private one, such as X-MILES.
        #[arg(value_parser = parse_currency)]
        code: AssetCode,
        /// Decimal places of its minor unit: 2 for GBP, 0 for JPY. By default those of ISO 4217.
        #[arg(long, alias = "scale")]
        #[arg(value_parser = clap::value_parser!(u8).range(..=i64::from(DECIMALS_MAX)))]
        decimals: Option<u8>,
        #[command(flatten)]
        backing: BackingOptions,
    },
}

#[derive(Debug, Subcommand)]
pub enum InstitutionsCommand {
    /// List all institutions.
    List,
    /// Show one institution.
    Show {
        /// Its name or number.
        institution: String,
    },
    /// Add an institution. It can never be removed, but its keys can be revoked.
    Add {
        /// Its name: no number, and without a slash.
        name: AccountName,
        /// A public key that signs its batches. Repeat the option for several keys.
        #[arg(long = "public-key", alias = "key", value_name = "KEY", required = true)]
        keys: Vec<PublicKey>,
        /// Its number in certificates. By default the next one.
        #[arg(long)]
        number: Option<InstitutionId>,
        /// Let it change assets, institutions and keys.
        #[arg(long)]
        operator: bool,
    },
    /// List the keys of one institution, or of all.
    Keys {
        /// Its name or number.
        institution: Option<String>,
    },
    /// Write a new signing key to a file, and print its public key. Needs no cluster.
    NewKey {
        /// The file for the secret key, or a PKCS#11 URI to make it in a device.
        file: PathBuf,
    },
    /// Let another key sign for an institution.
    AddKey {
        /// Its name or number.
        institution: String,
        /// A public key, as `institutions new-key` prints it.
        key: PublicKey,
    },
    /// Revoke a key. A router that still signs with it can submit nothing, not even `add-key`.
    RevokeKey {
        /// Its name or number.
        institution: String,
        /// A public key, as `institutions keys` lists it.
        key: PublicKey,
    },
}

pub async fn assets(
    client: &Client,
    root: &Path,
    command: AssetsCommand,
    format: Format,
) -> Result<()> {
    let mut assets = client.assets().await.map_err(unreadable)?;
    let wanted = if let AssetsCommand::Show { code } = command { Some(code) } else { None };
    if let AssetsCommand::Add { code, decimals, backing } = command {
        let (id, given) = match assets.iter().find(|known| known.code == code) {
            Some(known) if decimals.is_none_or(|it| it == known.scale) => {
                (known.id, Some(known.scale))
            }
            Some(known) => bail!("{code} exists with {} decimals, which never change", known.scale),
            None => {
                let id = tributary_reports::currencies::number(client, &assets, code).await?;
                (id.context("the highest number is taken")?, decimals)
            }
        };
        let asset =
            AssetEntry { id, code, scale: currencies::decimals(code, given, "--decimals N")? };
        backing.add_asset(client, root, asset.clone()).await?;
        assets = vec![asset];
    }
    let (mut rows, mut documents) = (Rows::new(&["currency", "decimals", "number"]), Vec::new());
    for AssetEntry { id, code, scale } in assets {
        rows.push(vec![code.to_string(), scale.to_string(), id.to_string()]);
        documents.push(json!({ "currency": code, "decimals": scale, "number": id }));
    }
    print_all_or_one(format, rows, &documents, &["currency"], wanted)
}

/// `root` is called only by commands that need a cluster.
pub async fn institutions(
    root: impl Fn() -> PathBuf,
    command: InstitutionsCommand,
    format: Format,
) -> Result<()> {
    let read = async || Institutions::of(connect(&root()).await?).await;
    match command {
        InstitutionsCommand::List => list(&read().await?.all, None, format),
        InstitutionsCommand::Show { institution } => {
            list(&read().await?.all, Some(&institution), format)
        }
        InstitutionsCommand::Add { name, keys, number, operator } => {
            let known = read().await?;
            let entry =
                InstitutionEntry { id: known.number_for(name, number)?, name, keys, operator };
            list(
                &[known.change(&root(), entry.id, RegistryChange::Institution(entry)).await?],
                None,
                format,
            )
        }
        InstitutionsCommand::Keys { institution: None } => list_keys(&read().await?.all, format),
        InstitutionsCommand::Keys { institution: Some(name) } => {
            list_keys(&[read().await?.find(&name)?], format)
        }
        InstitutionsCommand::NewKey { file } => print_key(keys::create(&file)?, format),
        InstitutionsCommand::AddKey { institution, key } => {
            let known = read().await?;
            let institution = known.find(&institution)?.id;
            let change = RegistryChange::AddKey(InstitutionKey { institution, key });
            list_keys(&[known.change(&root(), institution, change).await?], format)
        }
        InstitutionsCommand::RevokeKey { institution, key } => {
            let known = read().await?;
            let InstitutionEntry { id, name, keys, .. } = known.find(&institution)?;
            // The chain would say `committed`, and a mistyped stolen key would stay valid.
            ensure!(
                keys.contains(&key),
                "{name} has no key {key}: mistyped, or revoked already; see `institutions keys`"
            );
            let change = RegistryChange::RevokeKey(InstitutionKey { institution: id, key });
            list_keys(&[known.change(&root(), id, change).await?], format)
        }
    }
}

pub struct Institutions {
    client: Client,
    all: Vec<InstitutionEntry>,
}

impl Institutions {
    pub async fn of(client: Client) -> Result<Self> {
        Ok(Self { all: client.institutions().await.map_err(unreadable)?, client })
    }

    pub fn find(&self, wanted: &str) -> Result<InstitutionEntry> {
        let numbered = self.all.iter().find(|entry| wanted.parse() == Ok(entry.id));
        let named: Vec<_> = self.all.iter().filter(|entry| entry.name.as_str() == wanted).collect();
        match (numbered, named.as_slice()) {
            (Some(entry), _) | (None, &[entry]) => Ok(entry.clone()),
            (None, []) => bail!("there is no institution {wanted}: see `institutions list`"),
            (None, _) => bail!("several institutions are named {wanted}: give a number"),
        }
    }

    /// The number of a new institution. A repeated command gets the same one.
    pub fn number_for(
        &self,
        name: AccountName,
        given: Option<InstitutionId>,
    ) -> Result<InstitutionId> {
        ensure!(
            !name.as_str().contains('/') && name.as_str().parse::<InstitutionId>().is_err(),
            "the name {name} would be misread in INSTITUTION/MERCHANT: use no number and no slash"
        );
        match (self.all.iter().find(|entry| entry.name == name).map(|entry| entry.id), given) {
            (Some(known), Some(given)) if known != given => {
                bail!("{name} is number {known} already")
            }
            (Some(number), _) | (None, Some(number)) => Ok(number),
            (None, None) => Ok(next_number(self.all.iter().map(|it| it.id.get()))?.try_into()?),
        }
    }

    /// Returns the institution after the change. The change is checked here first, because a chain
    /// would only answer `registry_conflict`.
    async fn change(
        &self,
        root: &Path,
        id: InstitutionId,
        change: RegistryChange,
    ) -> Result<InstitutionEntry> {
        let mut registry = Registry::of(&[], &self.all)?;
        if registry.check(&change)? {
            registry.apply(&change);
        }
        apply(&self.client, root, AdminAction::Register(change)).await?;
        registry.institution(id).cloned().context("the institution is not registered")
    }
}

fn next_number(used: impl Iterator<Item = u32>) -> Result<u32> {
    used.max().unwrap_or(0).checked_add(1).context("the highest number is taken")
}

fn unreadable(error: AskError) -> anyhow::Error {
    match error {
        AskError::Refused(_) => anyhow::Error::new(error)
            .context("the cluster does not list its registry; upgrade its routers and nodes"),
        _ => error.into(),
    }
}

fn list(institutions: &[InstitutionEntry], wanted: Option<&str>, format: Format) -> Result<()> {
    let mut rows = Rows::new(&["institution", "number", "operator", "keys"]);
    let mut documents = Vec::new();
    for InstitutionEntry { id, name, keys, operator } in institutions {
        rows.push(vec![
            name.to_string(),
            id.to_string(),
            operator.to_string(),
            keys.len().to_string(),
        ]);
        documents
            .push(json!({ "institution": name, "number": id, "operator": operator, "keys": keys }));
    }
    print_all_or_one(format, rows, &documents, &["institution", "number"], wanted)
}

fn list_keys(institutions: &[InstitutionEntry], format: Format) -> Result<()> {
    let (mut rows, mut documents) = (Rows::new(&["institution", "key"]), Vec::new());
    for InstitutionEntry { name, keys, .. } in institutions {
        for key in keys {
            rows.push(vec![name.to_string(), key.to_string()]);
            documents.push(json!({ "institution": name, "key": key }));
        }
    }
    print(format, &rows, &documents)
}
