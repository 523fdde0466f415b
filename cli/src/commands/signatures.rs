//! Collects the signatures of an account's signers, of approvers and of regulators: from keys at hand, and in a
//! file that travels.
//!
//! The file is not trusted. `sign` derives its words and the hash from the same fields, and the command
//! that submits it compares those with what it was asked to do.

use std::path::{Path, PathBuf};
use std::slice::from_ref;

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use serde::{Deserialize, Serialize};
use tributary_chain::signers::joint_message;
use tributary_chain::terms::{ExchangeTerms, Terms, approval_message, legs};
use tributary_client::compliance::{RegulatorOrder, SignedOrder};
use tributary_client::{
    AccountId, AccountSigners, AskError, Client, Hash, InstitutionId, JointSignature, KeySignature,
    Payment, Purpose, Request, Signers, SignersChange, SignersOrder, TimeMs, wall_clock,
};
use tributary_service::keys::Signer;
use tributary_types::codec::{Encode as _, decode_exact};

use crate::confirm::confirm_signing;
use crate::deploy::files::{read_json, write_json};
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
    /// The secret key of a signer whose approval a rule demands. Repeat the option for several.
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
    #[arg(long, value_name = "FILE")]
    key: PathBuf,
    /// Do not ask before signing.
    #[arg(long)]
    yes: bool,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct SignatureFile {
    cluster: Hash,
    subject: Subject,
    signatures: Vec<KeySignature>,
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

/// `sign`. It needs no cluster.
pub async fn sign(arguments: &SignArguments) -> Result<()> {
    let mut file: SignatureFile = read_json(&arguments.file, WHAT)?;
    confirm_signing(
        &format!("In cluster {}:\n{}", file.cluster, file.words()?),
        "approve",
        arguments.yes,
    )?;
    file.sign(&arguments.key).await?;
    write_json(&arguments.file, &file)?;
    tell(&format!("It is signed. Signatures in the file: {}.", file.signatures.len()));
    Ok(())
}

impl SignatureOptions {
    pub const fn is_given(&self) -> bool {
        !self.sign_with.is_empty() || self.signatures.is_some()
    }

    /// Without these options, the request stays as it is.
    pub async fn sign_request(&self, client: &Client, request: Request) -> Result<Request> {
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
        let signatures = self.collect(client, subject, stored, &[signers]).await?;
        Ok(request.with_joint_signature(JointSignature { expires, signatures }))
    }

    pub async fn sign_order(
        &self,
        client: &Client,
        order: SignersOrder,
        signers: &Signers,
    ) -> Result<SignersOrder> {
        let signatures = self
            .collect(client, Subject::Order(order.clone()), self.stored()?, from_ref(signers))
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
        order: RegulatorOrder,
        signers: &Signers,
    ) -> Result<SignedOrder> {
        let subject = Subject::RegulatorOrder(order);
        let signatures = self.collect(client, subject, self.stored()?, from_ref(signers)).await?;
        Ok(SignedOrder { order, signatures })
    }

    fn stored(&self) -> Result<Option<SignatureFile>> {
        self.signatures.as_ref().filter(|it| it.exists()).map(|it| read_json(it, WHAT)).transpose()
    }

    /// Each of `groups` must reach its threshold.
    async fn collect(
        &self,
        client: &Client,
        subject: Subject,
        stored: Option<SignatureFile>,
        groups: &[Signers],
    ) -> Result<Vec<KeySignature>> {
        let mut file =
            SignatureFile { cluster: *client.cluster(), subject, signatures: Vec::new() };
        let hash = file.hash()?;
        if let Some(stored) = stored {
            ensure!(
                stored.hash()? == hash,
                "the {WHAT} is for something else, or for earlier keys: {}",
                stored.words()?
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
                write_json(path, &file)?;
                format!(
                    "Each further signer runs `tributary sign {} --key FILE`. Then repeat this command",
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
    pub async fn collect(
        &self,
        client: &Client,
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
        let ruling = match client.compliance().ruling(request.sent().debit, request).await {
            // A merchant's certificate reads no rules. The chain then counts the signatures.
            Err(AskError::Denied(_)) => None,
            ruling => ruling?,
        };
        let demanded = ruling.filter(|it| it.refusal.is_none()).into_iter();
        let groups: Vec<_> = demanded.flat_map(|it| it.approvals).map(|it| it.1).collect();
        let (sender, terms) = (client.institution(), request.terms().to_bytes());
        let subject = Subject::Approval { sender, payment, terms, expires };
        let signatures = options.collect(client, subject, stored, &groups).await?;
        Ok(Some(JointSignature { expires, signatures }))
    }
}

/// A file keeps the expiry of its first run.
fn expiry(client: &Client, request: &Request, stored: Option<&SignatureFile>) -> Result<TimeMs> {
    let Some(latest) = client.joint_expiry(request) else {
        bail!(WrongUsage(
            "signers sign a payment under its --key, so that it pays once: give one".to_owned()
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

impl SignatureFile {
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

    fn words(&self) -> Result<String> {
        let (sender, payment, terms, expires) = match &self.subject {
            Subject::Payment { sender, payment, terms, expires, .. }
            | Subject::Approval { sender, payment, terms, expires } => {
                (sender, payment, read_terms(terms)?, expires)
            }
            Subject::RegulatorOrder(order) => return Ok(tributary_verifier::words::order(order)),
            Subject::Order(SignersOrder { account, change, .. }) => {
                return Ok(match change {
                    SignersChange::Set(new) => {
                        format!("Replace the keys of {account}. {}", in_words(new))
                    }
                    SignersChange::ObjectToReset(_) => {
                        format!("Object to the reset of the keys of {account}.")
                    }
                    _ => bail!("this order needs no signature"),
                });
            }
        };
        let is_approval = matches!(self.subject, Subject::Approval { .. });
        let (verb, payer, mut lines) = match &terms.purpose {
            Purpose::Exchange(exchange) => exchange_in_words(payment, exchange)?,
            purpose => {
                let lines = legs(payment, purpose.legs()).map(|it| leg_in_words(&it)).collect();
                (verb_of(purpose, payment, is_approval)?, payment.debit, lines)
            }
        };
        lines.extend(terms.document.map(|it| format!("\n  for the document {it}")));
        lines.extend(terms.fee_max.map(|it| format!("\n  and at most {it} minor units in fees")));
        lines.extend(terms.key.map(|it| format!("\n  under the key {:032x}", it.hash)));
        let role = if is_approval { "As an approver that a rule names: " } else { "" };
        Ok(format!(
            "{role}{verb} from {payer}, once, through institution {sender} before {}:{lines}\nIf you have signed \
             another file for this, both can pay.",
            iso(*expires)
        ))
    }
}

fn verb_of(purpose: &Purpose, payment: &Payment, is_approval: bool) -> Result<String> {
    Ok(match purpose {
        Purpose::Plain | Purpose::Split(_) => "Pay".to_owned(),
        Purpose::Hold { duration_ms } => format!("Hold for {}", period_text(*duration_ms)),
        Purpose::Refund(_) if payment.debit.is_user() => "Return a transfer".to_owned(),
        Purpose::Refund(_) if is_approval => "Refund".to_owned(),
        _ => bail!("a refund, capture or void needs no signature"),
    })
}

/// The verb, the payer and the lines. The record is only one leg, and need not be the payer's.
fn exchange_in_words(
    record: &Payment,
    terms: &ExchangeTerms,
) -> Result<(String, AccountId, String)> {
    let legs = terms.legs(record.id, record.reference).filter(|it| it.contains(record));
    let Some([first, .., last]) = legs.as_deref() else {
        bail!("the quotes in the {WHAT} do not belong to its payment");
    };
    let verb = if terms.refund.is_some() { "Refund by an exchange" } else { "Pay by an exchange" };
    let lines =
        format!("{}, a dealer, so that dealers pay{}", leg_in_words(first), leg_in_words(last));
    Ok((verb.to_owned(), first.debit, lines))
}

fn leg_in_words(Payment { amount, asset, credit, .. }: &Payment) -> String {
    format!("\n  {amount} minor units of asset {asset} to {credit}")
}

pub fn in_words(Signers { keys, threshold, reset_delay_ms }: &Signers) -> String {
    let reset = match reset_delay_ms {
        Some(delay_ms) => format!("can reset them after {}", period_text(*delay_ms)),
        None => "cannot reset them".to_owned(),
    };
    let lines: Vec<_> = keys.iter().map(|key| format!("\n  {key}")).collect();
    format!("{threshold} of these keys must sign, and the institution {reset}:{}", lines.concat())
}

fn read_terms(bytes: &[u8]) -> Result<Terms> {
    decode_exact(bytes).with_context(|| format!("the terms in the {WHAT} are damaged"))
}
