//! The commands that show and change a charter's CAs, auditors and assigned names.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use clap::Subcommand;
use serde_json::json;
use tributary_client::{
    AccountName, Assignment, Auditor, CaCertificate, CharterChange, Client, Hash, PeerName,
    TrustChange, TrustList,
};
use tributary_reports::charter::words;
use tributary_transport::trust;

use super::{consent, in_use};
use crate::admin::deploy::files::CA;
use crate::cluster::files::{PUBLIC_MODE, read, replace};
use crate::exit::tell;
use crate::output::{Format, Rows, cells, print};

#[derive(Debug, Subcommand)]
pub enum TrustCommand {
    /// Show each member's CAs, the auditors, and the nodes and relays that are assigned to a member.
    Trust,
    /// Let another CA certify your own processes, front-ends and merchants.
    AddCa {
        /// The CA's certificate, as PEM.
        file: PathBuf,
    },
    /// Remove a CA of your own. Connections with its certificates in your name are closed.
    RemoveCa {
        /// As `charter trust` or `openssl x509 -fingerprint -sha256` shows it.
        #[arg(value_parser = parse_fingerprint)]
        fingerprint: Hash,
        /// Remove it even if processes of yours still use it.
        #[arg(long)]
        force: bool,
    },
    /// Let the holder of an auditor's certificate read everything.
    AddAuditor {
        /// The certificate, as PEM. The ca.pem of its CA must be beside it.
        certificate: PathBuf,
    },
    /// End an auditor's right.
    RemoveAuditor {
        /// The name in its certificate.
        name: PeerName,
    },
    /// Give a node or relay to a member. One with a name such as bravo-shard is bravo's without this.
    Assign {
        /// The name of the process, and that of the member.
        #[arg(value_name = "PROCESS=MEMBER", value_parser = parse_assignment)]
        assignment: GivenAssignment,
    },
    /// Undo an assignment.
    Unassign {
        /// The name of the node or relay.
        process: PeerName,
    },
}

#[derive(Debug, Clone)]
pub struct GivenAssignment(PeerName, AccountName);

impl GivenAssignment {
    pub fn within(&self, list: &TrustList) -> Result<Assignment> {
        let Self(process, name) = self.clone();
        let member = list.members.iter().find(|member| member.name == name);
        let institution = member.with_context(|| format!("{name} is no member"))?.institution;
        Ok(Assignment { process, institution })
    }
}

pub async fn run(
    client: &Client,
    root: &Path,
    command: TrustCommand,
    format: Format,
) -> Result<()> {
    let (before, own) = (present(client).await?, client.institution());
    let change = match &command {
        TrustCommand::Trust => return show(&before, format),
        TrustCommand::AddCa { file } => {
            let mut cas = read_cas(std::slice::from_ref(file))?;
            ensure!(cas.len() == 1, "{} has {} CAs: add one at a time", file.display(), cas.len());
            TrustChange::AddCa((own, cas.remove(0)))
        }
        TrustCommand::RemoveCa { fingerprint, .. } => TrustChange::RemoveCa((own, *fingerprint)),
        TrustCommand::AddAuditor { certificate } => {
            TrustChange::AddAuditor(read_auditor(certificate)?)
        }
        TrustCommand::RemoveAuditor { name } => TrustChange::RemoveAuditor(name.clone()),
        TrustCommand::Assign { assignment } => TrustChange::Assign(assignment.within(&before)?),
        TrustCommand::Unassign { process } => TrustChange::Unassign(process.clone()),
    };
    let after = before.clone().after(&change).context("nothing was changed")?;
    if let TrustCommand::RemoveCa { force: false, .. } = command {
        let users = in_use::cut_off_after_renewals(root, &before, &after).await?;
        ensure!(
            users.is_empty(),
            "nothing was changed: this CA still certifies {}. Renew those first, or give --force",
            words::list(users)
        );
    }
    consent::apply(client, root, CharterChange::Trust(change).into()).await?;
    if let TrustCommand::RemoveCa { fingerprint, .. } = command {
        forget_ca(&root.join(CA), fingerprint)?;
    }
    show(&applied(client, root).await?, format)
}

/// All CAs of these files.
pub fn read_cas(files: &[PathBuf]) -> Result<Vec<CaCertificate>> {
    let mut all = Vec::new();
    for file in files {
        all.extend(trust::read_cas(&read(file)?).with_context(|| file.display().to_string())?);
    }
    Ok(all)
}

pub fn read_auditor(certificate: &Path) -> Result<Auditor> {
    let (own, cas) = (read(certificate)?, read_cas(&[certificate.with_file_name(CA)])?);
    trust::auditor_of(&own, cas).with_context(|| certificate.display().to_string())
}

pub fn parse_assignment(text: &str) -> Result<GivenAssignment> {
    let (process, member) = text.split_once('=').context("write it as delta-shard=bravo")?;
    Ok(GivenAssignment(process.parse()?, member.parse()?))
}

/// Takes a CA out of a file that has others too.
fn forget_ca(file: &Path, fingerprint: Hash) -> Result<()> {
    if !file.exists() {
        return Ok(());
    }
    let is_removed =
        |pem: &str| trust::read_cas(pem).is_ok_and(|cas| cas[0].fingerprint() == fingerprint);
    let all = read(file)?;
    let kept: String =
        all.split_inclusive("-----END CERTIFICATE-----").filter(|it| !is_removed(it)).collect();
    if kept != all && trust::read_cas(&kept).is_ok() {
        replace(file, kept.trim_start(), PUBLIC_MODE)?;
        tell(&format!("{} no longer has this CA.", file.display()));
    }
    Ok(())
}

fn parse_fingerprint(text: &str) -> Result<Hash> {
    Ok(text.replace(':', "").to_lowercase().parse()?)
}

/// Waits until the processes apply the present list, and returns it.
pub async fn applied(client: &Client, root: &Path) -> Result<TrustList> {
    let list = present(client).await?;
    in_use::wait_until_applied(root, list.serial).await.map(|()| list)
}

async fn present(client: &Client) -> Result<TrustList> {
    let view = client.admin().governance(client.genesis().hf_chain()).await?.value;
    Ok(view.charter.context(words::NO_CHARTER)?.trust)
}

fn show(list: &TrustList, format: Format) -> Result<()> {
    let (mut rows, mut entries) = (Rows::new(&["kind", "name", "member", "ca"]), Vec::new());
    let mut add = |kind: &str, name: &str, member: Option<String>, ca: Option<String>| {
        entries.push(json!({ "kind": kind, "name": name, "member": member, "ca": ca }));
        rows.push(cells![kind.to_owned(), name.to_owned(), member, ca]);
    };
    for member in &list.members {
        for ca in &member.cas {
            add("member", member.name.as_str(), None, Some(ca.to_string()));
        }
    }
    for Assignment { process, institution } in &list.assignments {
        add(
            "process",
            process.as_str(),
            list.member(*institution).map(|it| it.name.to_string()),
            None,
        );
    }
    for Auditor { name, ca, .. } in &list.auditors {
        add("auditor", name.as_str(), None, Some(ca.to_string()));
    }
    for names in trust::shared_cas(list) {
        tell(&format!("warning: {} share a CA.", words::list(names)));
    }
    print(format, &rows, &json!({ "serial": list.serial, "entries": entries }))
}
