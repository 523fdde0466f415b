//! Creates a local cluster: keys, certificates, genesis, topology, configuration. All files are
//! written to a temporary directory, and get their names at the end. So no incomplete cluster can
//! start.

use std::path::Path;
use std::{fs, io};

use anyhow::{Context, bail};
use rand::RngExt as _;
use tempfile::TempDir;
use tributary_chain::operation::{AssetEntry, InstitutionEntry};
use tributary_client::{
    AssetId, ChainId, ChainKind, ChainSpec, Genesis, InstitutionId, Parameters, SigningKey,
};
use tributary_routing::RouteTable;
use tributary_service::data_dir::{self, Origin};
use tributary_service::keys::write_seed;
use tributary_service::topology::{
    NodeEntry, NodeRole, RelayEntry, ReplicaPlace, RouterEntry, Topology,
};

use super::arguments::{UpArguments, first_parameters};
use super::certificates::{self, FRONT_END};
use super::layout::{
    FRONT_END_KEY, INSTITUTION, LOCAL_CLUSTER_NAME, Layout, Process, ProcessRole, ROUTER_KEY,
    processes,
};
use super::members::{LocalMember, routers_of};
use super::ports::FreePorts;

/// All have two decimal places.
const ASSETS: [&str; 3] = ["GBP", "EUR", "USD"];
/// Directory of a node's data, beside its configuration.
pub(super) const DATA: &str = "data";
/// On a local cluster, people wait for their rows.
const WAREHOUSE_COMMIT_MS: i64 = 2_000;
const DRAFT_PREFIX: &str = ".tributary-new-";

/// Creates the cluster in `root`, which must be empty or not exist.
pub fn create(root: &Path, arguments: &UpArguments) -> anyhow::Result<()> {
    let is_draft = |it: &fs::DirEntry| it.file_name().to_string_lossy().starts_with(DRAFT_PREFIX);
    let (drafts, others): (Vec<_>, Vec<_>) =
        root.read_dir().into_iter().flatten().flatten().partition(is_draft);
    if !others.is_empty() {
        let hint =
            if drafts.is_empty() { "" } else { ": its creation was interrupted, so empty it" };
        bail!("{} is not empty and holds no cluster{hint}", root.display());
    }
    let parent = root.parent().filter(|parent| !parent.as_os_str().is_empty());
    // An existing directory stays: it may be a mount point, or the shell's current one.
    let exists = root.is_dir();
    let parent = if exists { root } else { parent.unwrap_or(Path::new(".")) };
    fs::create_dir_all(parent).with_context(|| format!("cannot create {}", parent.display()))?;
    let draft = tempfile::Builder::new()
        .prefix(DRAFT_PREFIX)
        .tempdir_in(parent)
        .with_context(|| format!("cannot create a directory in {}", parent.display()))?;
    write_all(&Layout::new(draft.path()), arguments)?;
    let renamed = tributary_files::sync_tree(draft.path()).and_then(|()| {
        if exists { move_all(draft, root) } else { tributary_files::rename(&draft.keep(), root) }
    });
    renamed.with_context(|| format!("cannot create {}", root.display()))
}

/// The topology goes last, because it makes a directory a cluster. The CA's directory goes first, so
/// that a second command fails before it has moved anything. After a later failure the draft stays, as
/// the sign of an interrupted creation.
fn move_all(mut draft: TempDir, root: &Path) -> io::Result<()> {
    let layout = Layout::new(draft.path());
    let mut entries = fs::read_dir(draft.path())?.collect::<io::Result<Vec<_>>>()?;
    entries.sort_by_key(|it| (it.path() == layout.topology(), it.path() != layout.ca()));
    entries
        .iter()
        .try_for_each(|it| tributary_files::rename(&it.path(), &root.join(it.file_name())))
        .inspect_err(|_| draft.disable_cleanup(!layout.ca().exists()))
}

fn write_all(layout: &Layout, arguments: &UpArguments) -> anyhow::Result<()> {
    for directory in [layout.keys(), layout.logs(), layout.run(), layout.ca()] {
        fs::create_dir_all(&directory)?;
    }
    let member = |(number, name)| LocalMember { institution: InstitutionId::new(number), name };
    let members: Vec<_> = (1..).zip(arguments.institutions.clone()).map(member).collect();
    let mut institutions = Vec::new();
    for member in &members {
        institutions.push(institution(
            &member.create_directory(layout)?,
            member.institution,
            &member.name,
        )?);
    }
    if members.is_empty() {
        institutions.push(institution(layout, INSTITUTION, "local-bank")?);
    }
    let genesis = genesis(layout, arguments, institutions)?;
    fs::write(layout.genesis(), serde_json::to_string_pretty(&genesis)?)?;
    let topology = topology(arguments, &members)?;
    certificates::create(layout, &genesis.cluster, &topology)?;
    for process in processes(&topology) {
        let config = config(layout, &topology, &process, !arguments.no_shortcuts)?;
        let path = layout.config(&process.name);
        fs::write(&path, config)?;
        if process.role.is_node() {
            data_dir::create(&path.with_file_name(DATA), Origin::New, [])?;
        }
    }
    for member in &members {
        let config =
            client_config(&topology, member.institution, "keys", "../../", &member.front_end());
        fs::write(Layout::new(&member.directory(layout)).client(), config)?;
    }
    let keys = keys_of(layout, &topology, INSTITUTION);
    fs::write(layout.client(), client_config(&topology, INSTITUTION, &keys, "", FRONT_END))?;
    fs::write(layout.topology(), toml::to_string_pretty(&topology)?)?;
    Ok(())
}

/// Makes its keys in `own`.
fn institution(own: &Layout, id: InstitutionId, name: &str) -> anyhow::Result<InstitutionEntry> {
    let keys = vec![new_key(own, ROUTER_KEY)?.public(), new_key(own, FRONT_END_KEY)?.public()];
    Ok(InstitutionEntry { id, name: name.parse()?, keys, operator: id == INSTITUTION })
}

/// The directory with an institution's batch keys, within that of the cluster.
fn keys_of(layout: &Layout, topology: &Topology, institution: InstitutionId) -> String {
    let member =
        LocalMember::all(layout, topology).into_iter().find(|it| it.institution == institution);
    member.map_or_else(|| "keys".to_owned(), |member| format!("institutions/{}/keys", member.name))
}

pub(super) fn new_key(layout: &Layout, name: &str) -> anyhow::Result<SigningKey> {
    let seed: [u8; 32] = rand::rng().random();
    write_seed(&layout.keys().join(name), &seed)?;
    Ok(SigningKey::from_seed(seed))
}

pub(super) fn validator_key_name(chain: ChainId, validator: u16) -> String {
    format!("chain-{chain}-validator-{validator}.key")
}

/// User chains are numbered from 1. The HF chain is the last one.
fn genesis(
    layout: &Layout,
    arguments: &UpArguments,
    institutions: Vec<InstitutionEntry>,
) -> anyhow::Result<Genesis> {
    let user_chains: Vec<_> = (1..=arguments.chains).map(ChainId::new).collect();
    let hf_chain = ChainId::new(arguments.chains + 1);
    let mut chains = Vec::new();
    for id in user_chains.iter().copied().chain([hf_chain]) {
        let kind = if id == hf_chain { ChainKind::Hf } else { ChainKind::User };
        let validators = (0..arguments.replicas)
            .map(|validator| Ok(new_key(layout, &validator_key_name(id, validator))?.public()))
            .collect::<anyhow::Result<_>>()?;
        chains.push(ChainSpec { id, kind, validators, engine: arguments.engine });
    }
    let assets = (1..).zip(ASSETS).map(|(number, code)| {
        Ok(AssetEntry { id: AssetId::new(number), code: code.parse()?, scale: 2 })
    });
    let interval = u64::try_from(arguments.settlement_interval.as_millis())?;
    let genesis = Genesis {
        cluster: LOCAL_CLUSTER_NAME.to_owned(),
        created: tributary_client::wall_clock(),
        chains,
        assets: assets.collect::<anyhow::Result<_>>()?,
        institutions,
        routes: RouteTable::even(1, &user_chains, hf_chain)?,
        parameters: Parameters {
            settlement_interval_ms: interval,
            ..first_parameters(arguments.engine)
        },
        added: Vec::new(),
    };
    genesis.validate()?;
    Ok(genesis)
}

/// The members take the validators in turn.
fn topology(arguments: &UpArguments, members: &[LocalMember]) -> anyhow::Result<Topology> {
    let mut ports = FreePorts::default();
    let user_chains = 1..=arguments.chains;
    let hf_chain = ChainId::new(arguments.chains + 1);
    let mut nodes = Vec::new();
    let roles = [(NodeRole::ShardNode, "shard"), (NodeRole::HfAggregator, "hf")];
    for (role, prefix) in roles {
        let mut owners = members.iter().cycle().map(|member| format!("{}-", member.name));
        for validator in 0..arguments.replicas {
            let chains: Vec<_> = match role {
                NodeRole::ShardNode => user_chains.clone().map(ChainId::new).collect(),
                NodeRole::HfAggregator => vec![hf_chain],
            };
            nodes.push(NodeEntry {
                name: format!("{}{prefix}-{}", owners.next().unwrap_or_default(), validator + 1),
                role,
                address: ports.next()?,
                http: ports.next()?,
                replicas: chains
                    .into_iter()
                    .map(|chain| ReplicaPlace { chain, validator })
                    .collect(),
            });
        }
    }
    let only = members.is_empty().then(|| ("router-1".to_owned(), INSTITUTION));
    let routers = members.iter().map(|member| (member.router(), member.institution)).chain(only);
    let routers = routers
        .map(|(name, institution)| {
            Ok(RouterEntry { name, institution, address: ports.next()?, http: ports.next()? })
        })
        .collect::<anyhow::Result<_>>()?;
    let relays = (1..=arguments.relays)
        .map(|number| Ok(RelayEntry { name: format!("relay-{number}"), http: ports.next()? }))
        .collect::<anyhow::Result<_>>()?;
    let uses_bft = !arguments.engine.is_raft();
    let topology = Topology { uses_bft, nodes, routers, relays, observers: Vec::new() };
    topology.validate()?;
    Ok(topology)
}

/// Paths in a configuration are relative to its own directory.
pub(super) fn config(
    layout: &Layout,
    topology: &Topology,
    process: &Process,
    shortcuts: bool,
) -> anyhow::Result<String> {
    let mut table = toml::Table::new();
    let mut set = |key: &str, value: toml::Value| table.insert(key.to_owned(), value);
    set("name", process.name.clone().into());
    set("genesis", "../genesis.json".into());
    set("topology", "../topology.toml".into());
    let tls = [("ca", "../ca/ca.pem"), ("certificate", "certificate.pem"), ("key", "key.pem")];
    let tls = tls.map(|(key, path)| (key.to_owned(), toml::Value::from(path)));
    set("tls", toml::Table::from_iter(tls).into());
    // Only for processes that listen.
    if process.address.is_some() {
        set("shortcuts", shortcuts.into());
    }
    match process.role {
        ProcessRole::ShardNode | ProcessRole::HfAggregator => {
            let node = topology.node(&process.name).context("a node of the topology")?;
            set("data_dir", DATA.into());
            let replicas = node.replicas.iter().copied().map(replica_config);
            set("replica", replicas.collect::<Vec<_>>().into());
        }
        ProcessRole::Router => {
            let router = topology.router(&process.name).context("a router of the topology")?;
            set("institution", i64::from(router.institution.get()).into());
            let keys = keys_of(layout, topology, router.institution);
            set("signing_key", format!("../{keys}/{ROUTER_KEY}").into());
            let address = process.address.context("a router listens")?;
            set("listen", address.to_string().into());
            set("http", process.http.to_string().into());
        }
        ProcessRole::Relay => {
            let rank = topology.relays.iter().position(|relay| relay.name == process.name);
            set("rank", i64::try_from(rank.unwrap_or(0))?.into());
        }
        ProcessRole::Observer => {
            set("data_dir", DATA.into());
            set("warehouse", Layout::new("..".as_ref()).warehouse().display().to_string().into());
            set("warehouse_commit_ms", WAREHOUSE_COMMIT_MS.into());
        }
    }
    Ok(toml::to_string_pretty(&table)?)
}

pub(super) fn replica_config(ReplicaPlace { chain, validator }: ReplicaPlace) -> toml::Value {
    let key = format!("../keys/{}", validator_key_name(chain, validator));
    toml::Value::from(toml::Table::from_iter([
        ("chain".to_owned(), i64::from(chain.get()).into()),
        ("validator".to_owned(), i64::from(validator).into()),
        ("key".to_owned(), key.into()),
    ]))
}

/// The command line's configuration: addresses of the routers, certificate and signing key.
/// `up` leads from its directory to that of the cluster.
fn client_config(
    topology: &Topology,
    institution: InstitutionId,
    keys: &str,
    up: &str,
    front_end: &str,
) -> String {
    let routers = routers_of(topology, institution);
    format!(
        "institution = {institution}\nrouters = {routers:?}\ngenesis = \"genesis.json\"\n\
         signing_key = \"{keys}/{FRONT_END_KEY}\"\n\n\
         [tls]\nca = \"ca/ca.pem\"\ncertificate = \"{up}{front_end}/certificate.pem\"\n\
         key = \"{up}{front_end}/key.pem\"\n"
    )
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt as _;

    use clap::{Args as _, Command, FromArgMatches as _};

    use super::*;

    #[test]
    fn an_empty_directory_is_filled_and_not_replaced() {
        let matches = UpArguments::augment_args(Command::new("up")).get_matches_from(["up"]);
        let arguments = UpArguments::from_arg_matches(&matches).unwrap();
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path().join(".");
        fs::create_dir(root.join(".tributary-new-interrupted")).unwrap();
        let inode = root.metadata().unwrap().ino();
        create(&root, &arguments).unwrap();
        assert!(Layout::new(&root).topology().is_file() && Layout::new(&root).ca().is_dir());
        assert_eq!(root.metadata().unwrap().ino(), inode);
        fs::remove_file(Layout::new(&root).topology()).unwrap();
        assert!(create(&root, &arguments).unwrap_err().to_string().ends_with("so empty it"));
    }

    #[test]
    fn a_draft_stays_only_if_part_of_it_has_moved() {
        for (obstacle, stays) in [("ca", false), ("keys", true)] {
            let root = tempfile::tempdir().unwrap();
            let draft = tempfile::tempdir_in(root.path()).unwrap();
            let path = draft.path().to_owned();
            for directory in [path.join("ca"), path.join("keys"), root.path().join(obstacle)] {
                fs::create_dir_all(directory.join("inner")).unwrap();
            }
            assert!(move_all(draft, root.path()).is_err());
            assert_eq!(path.exists(), stays, "{obstacle}");
        }
    }
}
