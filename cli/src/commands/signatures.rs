//! Collects the signatures of an account's signers: from keys at hand, and in a file that travels.
//!
//! The file is not trusted. `sign` derives its words and the hash from the same fields, and the command
//! that submits it compares those with what it was asked to do.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use serde::{Deserialize, Serialize};
use tributary_chain::signers::joint_message;
use tributary_chain::terms::{Terms, legs};
use tributary_client::{
    AccountSigners, Client, Hash, InstitutionId, JointSignature, KeySignature, Payment, Purpose,
    Request, Signers, SignersChange, SignersOrder, TimeMs, wall_clock,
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
    /// The secret key of one of the account's signers. Repeat the option for several.
    #[arg(long, value_name = "FILE")]
    sign_with: Vec<PathBuf>,
    /// Collect signatures in this file. Signers add theirs with `sign`; then repeat the command.
    #[arg(long, value_name = "FILE")]
    signatures: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub struct SignArguments {
    /// The file that --signatures has made.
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
        let Some(mut expires) = client.joint_expiry(&request) else {
            bail!(WrongUsage(
                "signers sign a payment under its --key, so that it pays once: give one".to_owned()
            ));
        };
        let (payment, stored) = (*request.payment(), self.stored()?);
        if let Some(Subject::Payment { expires: first, .. }) = stored.as_ref().map(|it| &it.subject)
        {
            expires = *first;
        }
        if expires <= wall_clock() {
            tell(&format!(
                "warning: the signatures expired at {}. Check the payer's payments before you collect new ones.",
                iso(expires)
            ));
        }
        let AccountSigners { signers, version, .. } = client
            .admin()
            .signers(payment.debit)
            .await?
            .context("the payer has no keys, and needs no signature")?;
        let subject = Subject::Payment {
            sender: client.institution(),
            payment,
            terms: request.terms().to_bytes(),
            version,
            expires,
        };
        let signatures = self.collect(client, subject, stored, &signers).await?;
        Ok(request.with_joint_signature(JointSignature { expires, signatures }))
    }

    pub async fn sign_order(
        &self,
        client: &Client,
        order: SignersOrder,
        signers: &Signers,
    ) -> Result<SignersOrder> {
        let signatures =
            self.collect(client, Subject::Order(order.clone()), self.stored()?, signers).await?;
        Ok(SignersOrder { signatures, ..order })
    }

    fn stored(&self) -> Result<Option<SignatureFile>> {
        self.signatures.as_ref().filter(|it| it.exists()).map(|it| read_json(it, WHAT)).transpose()
    }

    async fn collect(
        &self,
        client: &Client,
        subject: Subject,
        stored: Option<SignatureFile>,
        signers: &Signers,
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
        for wrong in file.signatures.extract_if(.., |it| signers.verify(1, hash, &[*it]).is_err()) {
            tell(&format!(
                "warning: the signature of {} is wrong, or of no signer of this account.",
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
            None => "Give keys by --sign-with, or collect signatures by --signatures".to_owned(),
        };
        let (found, needed) = (file.signatures.len(), usize::from(signers.threshold));
        ensure!(
            found >= needed,
            "this run submitted nothing: it has {found} of {needed} signatures. {next}"
        );
        Ok(file.signatures)
    }
}

impl SignatureFile {
    fn hash(&self) -> Result<Hash> {
        Ok(match &self.subject {
            Subject::Order(order) => order.signing_hash(&self.cluster),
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
            Subject::Payment { sender, payment, terms, expires, .. } => {
                (sender, payment, read_terms(terms)?, expires)
            }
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
        let (verb, further) = match &terms.purpose {
            Purpose::Plain => ("Pay".to_owned(), &[][..]),
            Purpose::Split(further) => ("Pay".to_owned(), &further[..]),
            Purpose::Hold { duration_ms } => {
                (format!("Hold for {}", period_text(*duration_ms)), &[][..])
            }
            Purpose::Refund(_)
            | Purpose::Capture(_)
            | Purpose::SplitCapture(_)
            | Purpose::Void(_) => {
                bail!("a refund, capture or void needs no signature")
            }
        };
        let line = |Payment { amount, asset, credit, .. }| {
            format!("\n  {amount} minor units of asset {asset} to {credit}")
        };
        let mut lines: String = legs(payment, further).map(line).collect();
        lines.extend(terms.document.map(|it| format!("\n  for the document {it}")));
        lines.extend(terms.key.map(|it| format!("\n  under the key {:032x}", it.hash)));
        Ok(format!(
            "{verb} from {}, once, through institution {sender} before {}:{lines}\nIf you have signed \
             another file for this, both can pay.",
            payment.debit,
            iso(*expires)
        ))
    }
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
