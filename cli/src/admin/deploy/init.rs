//! `deploy init`: a machine's secrets, and its request. A repeated command keeps all keys.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use clap::{Args, value_parser};
use tributary_client::{ChainId, PublicKey};
use tributary_service::keys::create_if_missing;
use tributary_transport::authority::{new_key, signing_request};

use super::files::{
    Holder, Host, INSTITUTION_SEED, Issuer, MACHINE, NewMember, PORT_OFFSET_MAX, Request,
    VALIDATOR_SEED, parse_name, seed_file, write_json,
};
use crate::cluster::files::{PRIVATE_MODE, read, replace};
use crate::cluster::layout::Layout;
use crate::exit::tell;
use crate::output::{Format, Rows, print};

#[derive(Debug, Args)]
pub struct InitArguments {
    /// The machine's name. In a new cluster, also that of its institution.
    #[arg(value_parser = parse_name)]
    name: String,
    /// The host name or IPv4 address at which the other machines reach this one.
    #[arg(long, value_parser = Host::parse)]
    address: Host,
    /// User chains of the new cluster, 1 to 64. The same on all machines.
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u16).range(1..=64))]
    chains: u16,
    /// The cluster runs already. `deploy admit` chooses this machine's roles, also further ones for a machine that
    /// has joined.
    #[arg(long, conflicts_with_all = ["chains", "for_chain"])]
    join: bool,
    /// As --join, for an institution that is to become a member of a charter. It also makes its CA and its
    /// governing key.
    #[arg(long, conflicts_with_all = ["chains", "for_chain", "join"])]
    new_member: bool,
    /// The cluster runs already, and this machine will host these chains of it with keys that you register.
    #[arg(long, value_name = "CHAINS", value_delimiter = ',', conflicts_with = "chains")]
    for_chain: Vec<ChainId>,
    /// The shard node's port. All other ports keep their distance to it.
    #[arg(long, default_value_t = 7001)]
    #[arg(value_parser = value_parser!(u16).range(1..=i64::from(u16::MAX - PORT_OFFSET_MAX)))]
    port: u16,
    /// The request's file. By default NAME.json.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

pub fn run(layout: &Layout, arguments: &InitArguments, format: Format) -> Result<()> {
    let InitArguments { name, address, chains, for_chain, port, out, new_member, .. } = arguments;
    let (root, joins) = (layout.root(), arguments.join || *new_member);
    let has_joined = layout.genesis().exists();
    ensure!(
        !has_joined || arguments.join && root.join(MACHINE).exists(),
        "{} belongs to a cluster already: for further roles, give --join. For further nodes, give another \
         --cluster and --port",
        root.display()
    );
    let shown = String::from(address.clone());
    ensure!(address.is_reachable(), "other machines cannot reach this one at {shown}");
    if has_joined {
        let own = Request::load(&root.join(MACHINE))?;
        ensure!(
            own.name == *name && own.first_port == *port,
            "this machine is {}, with --port {}",
            own.name,
            own.first_port
        );
    }
    fs::create_dir_all(root).with_context(|| format!("cannot create {}", root.display()))?;
    let (chains, holders) = match (joins, for_chain.is_empty()) {
        (true, _) => (Vec::new(), &Holder::ALL[..]),
        (false, true) => ((1..=chains + 1).map(ChainId::new).collect(), &Holder::OF_FOUNDER[..]),
        (false, false) => (for_chain.clone(), &Holder::NODES[..]),
    };
    if joins {
        public_key(&root.join(VALIDATOR_SEED))?;
    }
    let validator = |chain: ChainId| Ok((chain, public_key(&root.join(seed_file(chain)))?));
    let asked = |holder: &Holder| Ok((*holder, signing_request_of(&root.join(holder.key()))?));
    let uncertified = holders.iter().filter(|it| !has_joined || !root.join(it.config()).exists());
    let request = Request {
        name: name.clone(),
        address: address.clone(),
        first_port: *port,
        validator_keys: chains.into_iter().map(validator).collect::<Result<_>>()?,
        institution_key: for_chain
            .is_empty()
            .then(|| public_key(&root.join(INSTITUTION_SEED)))
            .transpose()?,
        signing_requests: uncertified.map(asked).collect::<Result<_>>()?,
        member: new_member.then(|| make_member(layout, name)).transpose()?,
    };
    let out = out.clone().unwrap_or_else(|| format!("{name}.json").into());
    if !has_joined {
        write_json(&root.join(MACHINE), &request)?;
    }
    write_json(&out, &request)?;
    let next = if joins || !for_chain.is_empty() { "admit" } else { "create" };
    let place = if *new_member { "a member's" } else { "the CA's" };
    tell(&format!("Take {} to {place} machine, for `deploy {next}`.", out.display()));
    if joins && format == Format::Table {
        return Ok(());
    }
    let (mut rows, mut documents) = (Rows::new(&["chain", "key"]), Vec::new());
    for (chain, key) in &request.validator_keys {
        rows.push(vec![chain.to_string(), key.to_string()]);
        documents.push(serde_json::json!({ "chain": chain, "key": key }));
    }
    print(format, &rows, &documents)
}

fn make_member(layout: &Layout, name: &str) -> Result<NewMember> {
    let ca = Issuer::load_or_create(layout.ca(), name)?.authority.certificate_pem().to_owned();
    Ok(NewMember { governing_key: public_key(&layout.governing_key())?, ca })
}

fn public_key(seed: &Path) -> Result<PublicKey> {
    Ok(create_if_missing(seed)?)
}

/// Makes the key if it is missing.
pub fn signing_request_of(key: &Path) -> Result<String> {
    if !key.exists() {
        replace(key, &new_key()?, PRIVATE_MODE)?;
    }
    signing_request(&read(key)?).ok().with_context(|| format!("{} is no key", key.display()))
}
