//! Collects the signatures of an account's signers, of approvers and of regulators: from keys at hand, and in a
//! file that travels.
//!
//! The file is not trusted. `sign` derives its words and the hash from the same fields, and the command
//! that submits it compares those with what it was asked to do.

mod names;
mod words;

use std::path::{Path, PathBuf};
use std::slice::from_ref;

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tributary_chain::signers::joint_message;
use tributary_chain::terms::{Terms, approval_message};
use tributary_client::compliance::{RegulatorOrder, SignedOrder};
use tributary_client::{
    AccountSigners, AskError, Client, Hash, InstitutionId, JointSignature, KeySignature, Payment,
    Request, Signers, SignersOrder, TimeMs, wall_clock,
};
use tributary_reports::actions::{Checks, Prediction, escrow_words};
use tributary_service::keys::Signer;
use tributary_types::codec::{Encode as _, decode_exact};

use self::names::ClaimedNames;
use crate::admin::deploy::files::{read_json, write_json};
use crate::confirm::confirm_signing;
use crate::exit::{WrongUsage, tell};
use crate::times::{iso, period_text};

const WHAT: &str = "file of signatures";

#[derive(Debug, Args)]
pub struct SignatureOptions {
    /// The secret key of one of the signers. Repeat the option for several.
    #[arg(long, value_name = "FILE")]
    sign_with: Vec<PathBuf>,
    /// Collect signatures in this file. Signers add theirs with `sign`; then repeat the command.
    #[arg(long, value_name = "FILE")]
    signatures: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub struct ApprovalOptions {
    /// The secret key of a signer whose approval a rule or an escrow demands. Repeat the option for several.
    #[arg(long, value_name = "FILE")]
    approve_with: Vec<PathBuf>,
    /// Collect approvals in this file. Signers add theirs with `sign`; then repeat the command.
    #[arg(long, value_name = "FILE")]
    approvals: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub struct SignArguments {
    /// The file that --signatures or --approvals has made.
    file: PathBuf,
    /// Your secret key.
    #[arg(long = "key-file", alias = "key", value_name = "FILE")]
    key: PathBuf,
    /// Do not ask before signing.
    #[arg(long)]
    yes: bool,
    #[arg(from_global)]
    cluster: Option<PathBuf>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct SignatureFile {
    cluster: Hash,
    subject: Subject,
    signatures: Vec<KeySignature>,
    /// Stored where [`Subject::place_of_names`] says.
    #[serde(skip)]
    names: ClaimedNames,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
enum Subject {
    /// `terms` has the canonical bytes.
    Payment {
        sender: InstitutionId,
        payment: Payment,
        terms: Vec<u8>,
        version: u64,
        expires: TimeMs,
    },
    Order(SignersOrder),
    Approval {
        sender: InstitutionId,
        payment: Payment,
        terms: Vec<u8>,
        expires: TimeMs,
    },
    RegulatorOrder(RegulatorOrder),
}

/// `sign`. It needs no cluster, but takes further names from one.
pub async fn sign(arguments: &SignArguments) -> Result<()> {
    let mut file = SignatureFile::read(&arguments.file)?;
    let mut names = file.names.checked(&file.cluster);
    let accounts = file.subject.accounts()?;
    let is_regulator_order = matches!(file.subject, Subject::RegulatorOrder(_));
    if let Some(root) = arguments.cluster.clone().or_else(crate::directory::installed)
        && let Err(error) =
            names.complete(&root, &file.cluster, &accounts, is_regulator_order).await
    {
        tell(&format!("warning: names or currencies may be missing: {error:#}"));
    }
    confirm_signing(
        &format!("In cluster {}:\n{}", file.cluster, file.subject.words(&names)?),
        "approve",
        arguments.yes,
    )?;
    file.sign(&arguments.key).await?;
    file.write(&arguments.file)?;
    tell(&format!("It is signed. Signatures in the file: {}.", file.signatures.len()));
    Ok(())
}

impl SignatureOptions {
    pub const fn is_given(&self) -> bool {
        !self.sign_with.is_empty() || self.signatures.is_some()
    }

    /// Without these options, the request stays as it is.
    pub async fn sign_payment(
        &self,
        client: &Client,
        root: &Path,
        request: Request,
    ) -> Result<Request> {
        if !self.is_given() {
            return Ok(request);
        }
        let (payment, stored) = (*request.payment(), self.stored()?);
        let expires = expiry(client, &request, stored.as_ref())?;
        let AccountSigners { signers, version, .. } = client
            .admin()
            .signers(request.sent().debit)
            .await?
            .context("the payer has no keys, and needs no signature")?;
        let subject = Subject::Payment {
            sender: client.institution(),
            payment,
            terms: request.terms().to_bytes(),
            version,
            expires,
        };
        let signatures = self.collect(client, (root, ""), subject, stored, &[signers]).await?;
        Ok(request.with_joint_signature(JointSignature { expires, signatures }))
    }

    pub async fn sign_order(
        &self,
        client: &Client,
        root: &Path,
        order: SignersOrder,
        signers: &Signers,
    ) -> Result<SignersOrder> {
        let signatures = self
            .collect(
                client,
                (root, ""),
                Subject::Order(order.clone()),
                self.stored()?,
                from_ref(signers),
            )
            .await?;
        Ok(SignersOrder { signatures, ..order })
    }

    /// That of the regulator's order in the file, if there is one.
    pub fn expiry_of_order(&self) -> Result<Option<TimeMs>> {
        Ok(self.stored()?.and_then(|it| it.expires()))
    }

    pub async fn sign_as_regulator(
        &self,
        client: &Client,
        (root, typed): (&Path, &str),
        order: RegulatorOrder,
        signers: &Signers,
    ) -> Result<SignedOrder> {
        let subject = Subject::RegulatorOrder(order);
        let signatures =
            self.collect(client, (root, typed), subject, self.stored()?, from_ref(signers)).await?;
        Ok(SignedOrder { order, signatures })
    }

    fn stored(&self) -> Result<Option<SignatureFile>> {
        self.signatures
            .as_ref()
            .filter(|it| it.exists())
            .map(|it| SignatureFile::read(it))
            .transpose()
    }

    /// Each of `groups` must reach its threshold. `typed` is what the command line calls the account.
    async fn collect(
        &self,
        client: &Client,
        (root, typed): (&Path, &str),
        subject: Subject,
        stored: Option<SignatureFile>,
        groups: &[Signers],
    ) -> Result<Vec<KeySignature>> {
        let mut file = SignatureFile {
            cluster: *client.cluster(),
            subject,
            signatures: Vec::new(),
            names: ClaimedNames::default(),
        };
        let hash = file.hash()?;
        if let Some(stored) = stored {
            ensure!(
                stored.hash()? == hash,
                "the {WHAT} is for something else, or for earlier keys: {}",
                stored.subject.words(&stored.names.checked(&stored.cluster))?
            );
            stored.signatures.into_iter().for_each(|it| file.add(it));
        }
        for key in &self.sign_with {
            file.sign(key).await?;
        }
        let is_wrong = |it: &mut KeySignature| {
            let is_named = groups.is_empty() || groups.iter().any(|all| all.keys.contains(&it.key));
            !(is_named && it.key.verifies(&hash, &it.signature))
        };
        for wrong in file.signatures.extract_if(.., is_wrong) {
            tell(&format!(
                "warning: the signature of {} is wrong, or of no signer of this.",
                wrong.key
            ));
        }
        let next = match &self.signatures {
            Some(path) => {
                file.names =
                    ClaimedNames::read(client, root, &file.subject.accounts()?, typed).await;
                file.write(path)?;
                format!(
                    "Each further signer runs `tributary sign {} --key-file FILE`. Then repeat this command",
                    path.display()
                )
            }
            None if matches!(file.subject, Subject::Approval { .. }) => {
                "Give keys by --approve-with, or collect approvals by --approvals".to_owned()
            }
            None => "Give keys by --sign-with, or collect signatures by --signatures".to_owned(),
        };
        for Signers { keys, threshold: needed, .. } in groups {
            let found = file.signatures.iter().filter(|it| keys.contains(&it.key)).count();
            ensure!(
                found >= usize::from(*needed),
                "this run submitted nothing: it has {found} of {needed} signatures. {next}"
            );
        }
        Ok(file.signatures)
    }
}

impl ApprovalOptions {
    /// `None` without these options.
    pub async fn approve_payment(
        &self,
        client: &Client,
        root: &Path,
        request: &Request,
    ) -> Result<Option<JointSignature>> {
        let options = SignatureOptions {
            sign_with: self.approve_with.clone(),
            signatures: self.approvals.clone(),
        };
        if !options.is_given() {
            return Ok(None);
        }
        let (payment, stored) = (*request.payment(), options.stored()?);
        let expires = expiry(client, request, stored.as_ref())?;
        let groups = approvers(client, request).await?;
        let (sender, terms) = (client.institution(), request.terms().to_bytes());
        let subject = Subject::Approval { sender, payment, terms, expires };
        let signatures = options.collect(client, (root, ""), subject, stored, &groups).await?;
        Ok(Some(JointSignature { expires, signatures }))
    }
}

/// The groups that rules and escrows name. It fails if no signature could make up for a wrong document.
async fn approvers(client: &Client, request: &Request) -> Result<Vec<Signers>> {
    let checks = Checks { accounts: false, merchant_orders: false, approvals: false };
    let Prediction { ruling, escrows, .. } = match Prediction::read(client, request, checks).await {
        // A merchant's certificate reads no rules. The chain then counts the signatures.
        Err(AskError::Denied(_)) => return Ok(Vec::new()),
        found => found?,
    };
    if let Some(unmet) = escrows.iter().find(|it| !it.accepts_document(request.terms())) {
        let mistake = match request.terms().document {
            Some(_) => "the document differs from the escrow's",
            None => "give the escrow's document with --document",
        };
        bail!("{mistake}. The escrow needs {}", escrow_words(unmet));
    }
    let of_rules = ruling.approvals.into_iter().map(|it| it.1);
    Ok(of_rules.chain(escrows.into_iter().map(|it| it.signers)).collect())
}

/// A file keeps the expiry of its first run.
fn expiry(client: &Client, request: &Request, stored: Option<&SignatureFile>) -> Result<TimeMs> {
    let Some(latest) = client.joint_expiry(request) else {
        bail!(WrongUsage(
            "signers sign a payment under its --idempotency-key, so that it pays once: give one"
                .to_owned()
        ));
    };
    let expires = stored.and_then(SignatureFile::expires).unwrap_or(latest);
    if expires <= wall_clock() {
        tell(&format!(
            "warning: the signatures expired at {}. Check the payer's payments before you collect new ones.",
            iso(expires)
        ));
    }
    Ok(expires)
}

impl Subject {
    /// The JSON object that has the field `names`. Release 0.3 refuses a file with an unknown field further out.
    const fn place_of_names(&self) -> &'static str {
        match self {
            Self::Payment { .. } => "/subject/payment/payment",
            Self::Approval { .. } => "/subject/approval/payment",
            Self::Order(_) => "/subject/order",
            Self::RegulatorOrder(_) => "/subject/regulator_order",
        }
    }
}

impl SignatureFile {
    fn read(path: &Path) -> Result<Self> {
        let (mut file, json): (Self, Value) = (read_json(path, WHAT)?, read_json(path, WHAT)?);
        if let Some(names) =
            json.pointer(file.subject.place_of_names()).and_then(|it| it.get("names"))
        {
            file.names = serde_json::from_slice(&serde_json::to_vec(names)?)
                .with_context(|| format!("the names in the {WHAT} are damaged"))?;
        }
        Ok(file)
    }

    fn write(&self, path: &Path) -> Result<()> {
        let mut json = serde_json::to_value(self)?;
        let place =
            json.pointer_mut(self.subject.place_of_names()).context("the file has no subject")?;
        place["names"] = serde_json::to_value(&self.names)?;
        write_json(path, &json)
    }

    const fn expires(&self) -> Option<TimeMs> {
        match self.subject {
            Subject::Payment { expires, .. }
            | Subject::Approval { expires, .. }
            | Subject::RegulatorOrder(RegulatorOrder { expires, .. }) => Some(expires),
            Subject::Order(_) => None,
        }
    }

    fn hash(&self) -> Result<Hash> {
        Ok(match &self.subject {
            Subject::Order(order) => order.signing_hash(&self.cluster),
            Subject::RegulatorOrder(order) => order.signing_hash(&self.cluster),
            Subject::Approval { sender, payment, terms, expires } => {
                let terms = read_terms(terms)?;
                approval_message(&self.cluster, *sender, &payment.into(), &terms, *expires)
            }
            Subject::Payment { sender, payment, terms, version, expires } => joint_message(
                &self.cluster,
                *sender,
                &payment.into(),
                &read_terms(terms)?,
                (*version, *expires),
            ),
        })
    }

    async fn sign(&mut self, key: &Path) -> Result<()> {
        let signer = Signer::open(key)?;
        self.add(KeySignature {
            key: signer.public(),
            signature: signer.sign(&self.hash()?).await?,
        });
        Ok(())
    }

    fn add(&mut self, new: KeySignature) {
        self.signatures.retain(|it| it.key != new.key);
        self.signatures.push(new);
    }
}

fn read_terms(bytes: &[u8]) -> Result<Terms> {
    decode_exact(bytes).with_context(|| format!("the terms in the {WHAT} are damaged"))
}

pub fn in_words(Signers { keys, threshold, reset_delay_ms }: &Signers) -> String {
    let reset = match reset_delay_ms {
        Some(delay_ms) => format!("can reset them after {}", period_text(*delay_ms)),
        None => "cannot reset them".to_owned(),
    };
    let lines: Vec<_> = keys.iter().map(|key| format!("\n  {key}")).collect();
    format!("{threshold} of these keys must sign, and the institution {reset}:{}", lines.concat())
}
