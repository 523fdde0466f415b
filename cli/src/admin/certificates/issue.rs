//! `certificates issue`: a directory with all that a merchant, auditor or front-end needs.

use std::fs::DirBuilder;
use std::net::SocketAddr;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use clap::{Args, Subcommand};
use serde_json::json;
use tributary_client::{AccountClass, InstitutionId};
use tributary_service::Topology;
use tributary_service::topology::addresses::{LocalAddresses, OFFLINE_FILE};
use tributary_service::topology::stored::StoredTopology;
use tributary_transport::authority::CertificateAuthority;
use tributary_transport::trust::Anchor;
use tributary_transport::{Identity, Role};

use crate::accounts::names::{Name, find_merchant};
use crate::cluster::certificates::{VALIDITY_DAYS, cas_of_nodes, keep_copy};
use crate::cluster::files::{PRIVATE_MODE, PUBLIC_MODE, read, replace};
use crate::cluster::layout::Layout;
use crate::cluster::ports::FreePorts;
use crate::connect::connect;
use crate::exit::tell;
use crate::features::charter::anchor;
use crate::output::{Format, Rows, print, quoted};

const DIRECTORY_MODE: u32 = 0o700;
/// The end of `client.toml`, `router.toml` and `observer.toml`.
const COMMON_SETTINGS: &str = r#"genesis = "genesis.json"

[tls]
ca = "ca.pem"
certificate = "certificate.pem"
key = "key.pem"
"#;

#[derive(Debug, Subcommand)]
pub enum Holder {
    /// It reads one merchant, and writes nothing.
    Merchant {
        /// Its name, INSTITUTION/NAME, or its id. With an id, the cluster is not asked.
        merchant: Name,
        /// Tells the certificates of one merchant apart in logs.
        #[arg(long, default_value = "reader", value_parser = parse_name)]
        name: String,
        #[command(flatten)]
        options: Options,
    },
    /// It reads everything through a router of its own, and writes nothing.
    Auditor {
        /// Its name in logs.
        #[arg(value_parser = parse_name)]
        name: String,
        #[command(flatten)]
        options: Options,
    },
    /// It reads and debits all accounts of an institution.
    FrontEnd {
        /// Its name in logs and quotas.
        #[arg(value_parser = parse_name)]
        name: String,
        /// The institution's number.
        #[arg(long)]
        institution: InstitutionId,
        #[command(flatten)]
        options: Options,
    },
}

#[derive(Debug, Args)]
pub struct Options {
    /// The directory to create.
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// Days until the certificate ends.
    #[arg(long, default_value_t = VALIDITY_DAYS)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=36_500))]
    days: u32,
}

pub async fn run(
    layout: &Layout,
    ca: &Path,
    authority: &CertificateAuthority,
    holder: Holder,
    format: Format,
) -> Result<()> {
    let (role, name, Options { out, days }) = match holder {
        Holder::Merchant { merchant, name, options } => {
            let root = layout.root();
            let account = match merchant.id() {
                Some(account) => account,
                None => find_merchant(&connect(root).await?, root, &merchant).await?.id,
            };
            ensure!(account.class() == AccountClass::Hf, "{account} is no merchant");
            (Role::Merchant(account), name, options)
        }
        Holder::Auditor { name, options } => (Role::Auditor, name, options),
        Holder::FrontEnd { name, institution, options } => {
            (Role::Institution(institution), name, options)
        }
    };
    let identity = Identity { role, name };
    let issued = authority.issue(&identity, days)?;
    let mut files = configuration(layout, &identity)?;
    let trusted = match role {
        Role::Auditor => cas_of_nodes(layout, authority)?,
        _ => authority.certificate_pem().to_owned(),
    };
    files.push(("ca.pem", trusted));
    files.push(("certificate.pem", issued.certificate_pem.clone()));
    let created = DirBuilder::new().mode(DIRECTORY_MODE).create(&out);
    created.with_context(|| format!("cannot create {}", out.display()))?;
    let copy = keep_copy(ca, &identity, &issued.certificate_pem)?;
    for (name, content) in files {
        replace(&out.join(name), &content, PUBLIC_MODE)?;
    }
    replace(&out.join("key.pem"), &issued.key_pem, PRIVATE_MODE)?;
    if role == Role::Auditor {
        if layout.member().exists() {
            let file = quoted(out.join("certificate.pem"));
            tell(&format!(
                "Under a charter it needs: tributary propose -- charter add-auditor {file}"
            ));
        }
        let config = quoted(out.join("router.toml"));
        tell(&format!("For all but backups, first start: tributary run router --config {config}"));
    }
    let [out, copy] = [out, copy].map(|path| path.display().to_string());
    let document = json!({ "identity": identity.to_string(), "directory": out, "copy": copy });
    let mut rows = Rows::new(&["identity", "directory", "copy"]);
    rows.push(vec![identity.to_string(), out, copy]);
    print(format, &rows, &document)
}

/// Names and contents of the files that tell the holder where the cluster is.
fn configuration(layout: &Layout, identity: &Identity) -> Result<Vec<(&'static str, String)>> {
    let topology = Topology::read(&layout.topology())?;
    let mut files = vec![("genesis.json", read(&layout.genesis())?)];
    files.extend(anchor::read(layout.root())?.map(|it| (Anchor::FILE, format!("{it}\n"))));
    if !matches!(identity.role, Role::Merchant(_)) {
        files.push(("topology.toml", read(&layout.topology())?));
        let proof = StoredTopology::of(&layout.topology()).newest();
        let LocalAddresses { offline, former, .. } = LocalAddresses::read(&layout.topology())?;
        if !offline.is_empty() {
            files.push((OFFLINE_FILE, toml::to_string(&offline)?));
        }
        if !former.is_empty() {
            files.push(("topology.former", serde_json::to_string(&former)?));
        }
        files.extend(
            proof
                .map(|it| serde_json::to_string(&it))
                .transpose()?
                .map(|it| ("topology.proof", it)),
        );
    }
    let client = if let Some(Role::Router(institution)) = identity.role.router() {
        let own = topology.routers.iter().filter(|router| router.institution == institution);
        let routers: Vec<_> = own.map(|router| router.address.to_string()).collect();
        ensure!(!routers.is_empty(), "the topology has no router of institution {institution}");
        format!("institution = {institution}\nrouters = {routers:?}\n")
    } else {
        let mut ports = FreePorts::beside(&topology);
        let (listen, http) = (ports.next()?, ports.next()?);
        let process = auditor_process(&identity.name, listen, http);
        files.push(("observer.toml", format!("data_dir = \"data\"\n{process}")));
        files.push(("router.toml", process));
        format!("routers = [\"{listen}\"]\n")
    };
    files.push(("client.toml", client + COMMON_SETTINGS));
    Ok(files)
}

/// A router and an observer have the same address, so `client.toml` reaches the one that runs.
fn auditor_process(name: &str, listen: SocketAddr, http: SocketAddr) -> String {
    format!(
        "name = \"{name}\"\nlisten = \"{listen}\"\nhttp = \"{http}\"\n\
         topology = \"topology.toml\"\n{COMMON_SETTINGS}"
    )
}

fn parse_name(text: &str) -> Result<String, &'static str> {
    let uri = Identity { role: Role::Auditor, name: text.to_owned() }.to_string();
    let name = uri.parse::<Identity>().map(|identity| identity.name);
    name.map_err(|_| "a name has 1 to 64 letters, digits, '-', '_' or '.'")
}
