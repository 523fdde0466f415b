//! `deploy join`: installs a bundle. Nothing is written before the bundle is checked.
//!
//! A later bundle adds roles, and replaces only topology, birth file and [renewed](super::renew) certificates. A
//! node's data are created just before its configuration, so never for a node that has run: a lost disk
//! is not mistaken for a new one.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use tributary_client::{ClockOffset, Genesis, load_genesis, wall_clock};
use tributary_host::survey::create_data;
use tributary_reports::display_names;
use tributary_service::data_dir::{self, DataDirError, Origin};
use tributary_service::topology::stored::StoredTopology;
use tributary_service::{Address, Topology};
use tributary_transport::Credentials;
use tributary_transport::trust::Anchor;

use super::bundle::Bundle;
use super::check::load_node;
use super::config::{GatewayArguments, Writer};
use super::files::{BIRTH, CA, Holder, Issuer, MACHINE, Request, read_json, write_json};
use super::renew;
use crate::admin::owner::Owner;
use crate::admin::status::machine::is_under_systemd;
use crate::cluster::files::{PUBLIC_MODE, read, replace};
use crate::cluster::layout::{Layout, processes};
use crate::connect::CLOCK_OFFSET_MAX;
use crate::directory;
use crate::exit::tell;

#[derive(Debug, Args)]
pub struct JoinArguments {
    /// The file of `deploy create`, `admit` or `certify`.
    bundle: PathBuf,
    /// Where the nodes keep their data. The owner of this directory gets the processes' keys.
    #[arg(long, value_name = "DIR", default_value = "/var/lib/tributary")]
    data: PathBuf,
    /// Then enable and start this machine's processes, by systemctl. The units read /etc/tributary.
    #[arg(long)]
    start: bool,
    #[command(flatten)]
    gateway: GatewayArguments,
}

/// A machine that joins for the first time, or was interrupted at it.
struct Newcomer<'a> {
    root: &'a Path,
    data: PathBuf,
    request: Request,
    bundle: &'a Bundle,
    /// With that of the ledger.
    topology: Topology<Address>,
    /// Those that have no configuration yet.
    holders: Vec<Holder>,
}

pub async fn run(layout: &Layout, arguments: &JoinArguments) -> Result<()> {
    let mut bundle: Bundle = read_json(&arguments.bundle, "bundle of `deploy create` or `admit`")?;
    let known = check_bundle(layout, &bundle)?;
    arguments.gateway.check()?;
    let machine = layout.root().join(MACHINE);
    let request = machine.exists().then(|| Request::load(&machine)).transpose()?;
    if let Some(request) =
        request.as_ref().filter(|it| Some(&it.name) == bundle.new_member.as_ref())
    {
        certify_own(layout, request, &mut bundle)?;
    }
    let renewed = renew::find(layout.root(), &bundle).await?;
    let newcomer = Newcomer::find(layout, &bundle, &arguments.data)?;
    if let Some(newcomer) = &newcomer {
        newcomer.check(&known)?;
        if let Some(anchor) = bundle.anchor.as_ref().filter(|_| !layout.genesis().exists()) {
            let anchor: Anchor =
                anchor.parse().map_err(anyhow::Error::msg).context("the bundle")?;
            anchor.write(&layout.root().join(Anchor::FILE)).context("cannot write the anchor")?;
            tell(&format!("The charter's anchor is {anchor}."));
        }
        write_json(&layout.genesis(), &bundle.genesis)?;
    }
    if let Some(birth) = &bundle.birth {
        write_json(&layout.root().join(BIRTH), birth)?;
    }
    write_topology(layout, &bundle)?;
    let cluster = bundle.genesis.hash();
    match newcomer {
        Some(newcomer) => {
            newcomer.install().await?;
            tell(&format!("{} has joined cluster {cluster}.", newcomer.request.name));
        }
        None => tell(&format!("This machine has the bundle's topology of cluster {cluster}.")),
    }
    renew::install(layout.root(), &renewed)?;
    let gateway =
        request.filter(|request| bundle.gateway_of(request).is_some() && layout.client().exists());
    if let Some(request) = &gateway {
        arguments.gateway.install(layout.root(), request, &arguments.data)?;
    }
    prepare_gateway(layout)?;
    start(layout, gateway.is_some(), arguments.start)
}

/// A new member of a charter is the only holder of its CA.
fn certify_own(layout: &Layout, request: &Request, bundle: &mut Bundle) -> Result<()> {
    let issuer = Issuer::load(layout.ca())?;
    ensure!(
        bundle.ca == issuer.authority.certificate_pem(),
        "the bundle was made for another CA of {}",
        request.name
    );
    let mut request = request.clone();
    request.signing_requests.retain(|holder, _| !layout.root().join(holder.config()).exists());
    bundle.certify_all(&issuer, &request)?;
    bundle.certificates.entry(request.name).or_default();
    Ok(())
}

/// Once the ledger has the topology, the file keeps what it has, because that may override addresses.
pub fn write_topology(layout: &Layout, bundle: &Bundle) -> Result<()> {
    let (path, mut new) = (layout.topology(), bundle.topology.clone());
    let own = if path.exists() { Topology::read_file(&path)? } else { Topology::default() };
    // No bundle takes this protection away.
    new.uses_bft |= own.uses_bft;
    let stored = StoredTopology::of(&path);
    bundle
        .topology_proof
        .iter()
        .try_for_each(|proof| stored.store_beside(proof, &bundle.genesis))?;
    if stored.newest().is_some() {
        let is_new = |name: &str| own.names().all(|(_, known)| known != name);
        new.nodes = own
            .nodes
            .iter()
            .cloned()
            .chain(new.nodes.into_iter().filter(|it| is_new(&it.name)))
            .collect();
        new.routers = own
            .routers
            .iter()
            .cloned()
            .chain(new.routers.into_iter().filter(|it| is_new(&it.name)))
            .collect();
        new.relays = own
            .relays
            .iter()
            .cloned()
            .chain(new.relays.into_iter().filter(|it| is_new(&it.name)))
            .collect();
        new.observers = own
            .observers
            .iter()
            .cloned()
            .chain(new.observers.into_iter().filter(|it| is_new(&it.name)))
            .collect();
        new.validate()?;
    }
    replace(&path, &toml::to_string_pretty(&new)?, PUBLIC_MODE)
}

/// Returns the genesis with the added chains.
fn check_bundle(layout: &Layout, bundle: &Bundle) -> Result<Genesis> {
    bundle.genesis.validate().context("the bundle's genesis")?;
    bundle.topology.validate()?;
    if layout.genesis().exists() {
        let (own, other) = (load_genesis(&layout.genesis())?.hash(), bundle.genesis.hash());
        ensure!(own == other, "this machine is in cluster {own}, but the bundle is of {other}");
    }
    let stored = StoredTopology::of(&layout.topology()).newest();
    if let Some(proof) = &stored {
        proof
            .verify(&bundle.genesis)
            .context("this machine has the topology.proof of another cluster: remove it")?;
    }
    if let Some(proof) = &bundle.topology_proof {
        proof
            .verify(&bundle.genesis)
            .context("the bundle's topology is not that of its genesis")?;
    } else if layout.topology().exists() && stored.is_none() {
        let new = processes(&bundle.topology);
        let old = processes(&Topology::read_file(&layout.topology())?);
        if let Some(lost) = old.iter().find(|old| !new.contains(old)) {
            bail!(
                "the bundle lacks {} as {} has it: take the newest bundle, or correct the file",
                lost.name,
                layout.topology().display()
            );
        }
    }
    let proved = bundle.birth.as_ref().map(|birth| birth.verify(&bundle.genesis)).transpose();
    let proved = proved.context("the bundle's added chains are not those of its genesis")?;
    Ok(proved.unwrap_or_else(|| bundle.genesis.clone()))
}

impl<'a> Newcomer<'a> {
    fn find(layout: &'a Layout, bundle: &'a Bundle, data: &Path) -> Result<Option<Self>> {
        let (root, has_joined) = (layout.root(), layout.genesis().exists());
        if !root.join(MACHINE).exists() {
            ensure!(has_joined, "{} has no keys: run `deploy init` first", root.display());
            return Ok(None);
        }
        let request = Request::load(&root.join(MACHINE))?;
        let Some(issued) = bundle.certificates.get(&request.name) else {
            ensure!(has_joined, "the bundle was made without the request of {}", request.name);
            return Ok(None);
        };
        let holders = issued.keys().copied().filter(|it| !root.join(it.config()).exists());
        let (holders, data) = (holders.collect::<Vec<_>>(), std::path::absolute(data)?);
        let topology = bundle.whole_topology();
        Ok((!holders.is_empty()).then_some(Self { root, data, request, bundle, topology, holders }))
    }

    fn check(&self, known: &Genesis) -> Result<()> {
        let offset = ClockOffset::between(wall_clock(), self.bundle.written);
        ensure!(
            offset.is_ahead || offset.distance <= CLOCK_OFFSET_MAX,
            "this machine's clock is at least {offset} that of the CA's machine: set the clocks"
        );
        let data = self.data.display();
        ensure!(self.data.is_dir(), "{data} is no directory: mount the disk, or give --data");
        for holder in &self.holders {
            let (name, key) = (self.request.name_of(*holder), read(&self.root.join(holder.key()))?);
            let credentials = Credentials::from_pem(&self.bundle.ca, self.issued(*holder), &key);
            credentials.with_context(|| {
                format!("{name} cannot use the bundle (check the clock, and the request in it)")
            })?;
            if holder.node_role().is_some() {
                self.check_node(*holder, known)?;
            }
        }
        Ok(())
    }

    fn check_node(&self, holder: Holder, known: &Genesis) -> Result<()> {
        let name = self.request.name_of(holder);
        ensure!(self.topology.node(&name).is_some(), "the topology lacks {name}");
        // A node that only the ledger lists derives its keys.
        for place in self.bundle.topology.node(&name).iter().flat_map(|node| &node.replicas) {
            let chain = place.chain;
            let first = known.validator_set(chain);
            let first = first.with_context(|| format!("the bundle lacks chain {chain}"))?;
            let own = self.request.validator_keys.get(&chain);
            let is_right = match first.keys().get(usize::from(place.validator)) {
                Some(key) => own == Some(key),
                // A further validator of a running chain.
                None => own.is_some() && self.request.institution_key.is_none(),
            };
            ensure!(is_right, "the bundle has another key for {name} on chain {chain}");
        }
        let directory = self.data.join(holder.stem());
        data_dir::check_cluster(&directory, &known.hash())?;
        ensure!(
            !data_dir::was_used(&directory)?,
            "{} has the data of an earlier node: move them away, or give another --data",
            directory.display()
        );
        Ok(())
    }

    async fn install(&self) -> Result<()> {
        replace(&self.root.join(CA), &self.bundle.ca, PUBLIC_MODE)?;
        for holder in &self.holders {
            replace(&self.root.join(holder.certificate()), self.issued(*holder), PUBLIC_MODE)?;
            let Self { request, bundle, topology, data, .. } = self;
            let (text, secrets) = Writer { request, bundle, topology, data }.config(*holder)?;
            for secret in secrets {
                self.hand_over(&self.root.join(secret))?;
            }
            let config = self.root.join(holder.config());
            let draft = config.with_extension("draft");
            replace(&draft, &text, PUBLIC_MODE)?;
            if let Some(role) = holder.node_role() {
                let checked = load_node(&draft, role)?;
                match create_data(&checked, Origin::New).await {
                    // `check_node` has found them unused.
                    Ok(()) | Err(tributary_host::StartError::DataDir(DataDirError::Exists(_))) => {}
                    Err(error) => return Err(error.into()),
                }
                self.hand_over(&checked.config.data_dir)?;
            }
            let renamed = tributary_files::rename(&draft, &config);
            renamed.with_context(|| format!("cannot write {}", config.display()))?;
        }
        Ok(())
    }

    fn issued(&self, holder: Holder) -> &str {
        &self.bundle.certificates[&self.request.name][&holder]
    }

    /// Gives a file or a whole directory to the user of the processes.
    fn hand_over(&self, path: &Path) -> Result<()> {
        Owner::of(&self.data).map_or(Ok(()), |owner| owner.give(path))
    }
}

/// A gateway runs as the user of the router, and reads the command line's key, and the files of names
/// that earlier releases have left.
fn prepare_gateway(layout: &Layout) -> Result<()> {
    let root = layout.root();
    let owner = Owner::of(&root.join(Holder::Router.key()));
    let Some(owner) = owner.filter(|_| root.join(MACHINE).exists()) else { return Ok(()) };
    for names in [layout.customer_names(), root.join(display_names::FILE)] {
        owner.give_if_roots(&names)?;
    }
    owner.give_if_roots(&root.join(Holder::FrontEnd.key()))
}

fn start(layout: &Layout, has_gateway: bool, is_wanted: bool) -> Result<()> {
    let mut units = directory::units(layout.root());
    let has_observer = layout.root().join(Holder::Observer.certificate()).exists();
    units.extend(has_observer.then(|| "tributary@observer".to_owned()));
    units.extend(has_gateway.then(|| "tributary@gateway".to_owned()));
    if is_wanted {
        return directory::switch_units("enable", &units);
    }
    if is_under_systemd(layout) {
        let units = units.join(" ");
        tell(&format!("To start what does not run yet: systemctl enable --now {units}"));
    }
    Ok(())
}
