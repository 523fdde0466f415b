//! Breaks the link between two machines, and leads their processes around it with the real [`Detour`].
//!
//! Machine `n` has validator `n` of every chain, and some routers and relays. A message that finds no
//! way waits for one, because its connection lasts and repeats it.

use std::collections::{BTreeMap, BTreeSet};

use tributary_decisions::detour::{Detour, Heard, TICK_MS};

use crate::check::broken_link::Progress;
use crate::context::Context;
use crate::node::devices::has_devices;
use crate::node::disk::Disk;
use crate::runtime::event::Event;
use crate::runtime::prng::Chance;
use crate::runtime::trace::Place;
use crate::scenario::{Engine, Scenario};
use crate::world::World;

/// This long after the nodes have started, every chain has a leader.
const STARTUP_US: u64 = 4_000_000;
const LASTS_US_MAX: u64 = 10_000_000;
/// How long work may wait after the cut, and detours may last after its end. A liar doubles the first.
const PAUSE_US_MAX: u64 = 2_000_000;

pub struct BrokenLink {
    /// The first machine does not reach the second.
    cut: (u16, u16),
    is_one_way: bool,
    ends_us: u64,
    has_ended: bool,
    /// It answers every ping, and passes nothing on.
    liar: Option<Place>,
    machines: BTreeMap<Place, u16>,
    /// Nodes that share a chain. A node passes on only to these.
    peers: BTreeSet<(Place, Place)>,
    /// By the process that dials, and the node.
    links: BTreeMap<(Place, Place), Detour<Place>>,
    waiting: Vec<(Place, Place, Event)>,
    pub(crate) progress: Progress,
}

impl BrokenLink {
    fn passes(&self, from: Place, to: Place) -> bool {
        let ends = self.machines.get(&from).copied().zip(self.machines.get(&to).copied());
        let is_back = !self.is_one_way && ends == Some((self.cut.1, self.cut.0));
        self.has_ended || ends != Some(self.cut) && !is_back
    }

    fn answers(&self, from: Place, to: Place) -> bool {
        self.passes(from, to) && self.passes(to, from)
    }

    fn carries(&self, from: Place, through: Place, to: Place) -> bool {
        self.liar != Some(through)
            && self.peers.contains(&(through, to))
            && self.answers(from, through)
            && self.answers(through, to)
    }

    /// Returns the event if it has a way now. Otherwise it waits.
    pub(crate) fn admit(&mut self, from: Place, to: Place, event: Event) -> Option<Event> {
        let (caller, node) = if matches!(to, Place::Node(_)) { (from, to) } else { (to, from) };
        let has_way = match self.links.get(&(caller, node)).and_then(Detour::through) {
            Some(through) => self.carries(caller, *through, node),
            None => self.passes(from, to),
        };
        if has_way {
            return Some(event);
        }
        self.waiting.push((from, to, event));
        None
    }

    fn tick(&mut self, from: Place, to: Place) {
        let Some(mut link) = self.links.remove(&(from, to)) else { return };
        let answers = |it: &Place| self.liar == Some(*it) || self.carries(from, *it, to);
        let heard = Heard {
            acknowledgement: match link.through() {
                Some(through) => self.carries(from, *through, to),
                None => self.answers(from, to),
            },
            direct_answer: link.pings() && self.answers(from, to),
            answers_through: link
                .tried()
                .copied()
                .filter(|it| link.pings() && answers(it))
                .collect(),
        };
        let usable = self.links.iter().filter(|(ends, it)| ends.0 == from && it.can_carry());
        // Processes of one machine talk over UNIX sockets, which carry no tunnel.
        let is_remote = |node: &Place| self.machines[node] != self.machines[&from];
        link.handle_tick(&heard, || usable.map(|(ends, _)| ends.1).filter(is_remote).collect());
        self.links.insert((from, to), link);
    }
}

impl World {
    /// One link is broken at a time.
    pub(crate) fn break_link(&mut self) {
        let (context, count) = (&self.context, self.context.cluster.replicas());
        if count < 3 || context.now_us < STARTUP_US || context.broken_link.is_some() {
            return;
        }
        let machine = |place| Some((place, machine_of(place, context)? % count));
        let machines: BTreeMap<_, _> = self.places().into_iter().filter_map(machine).collect();
        let nodes = || machines.keys().copied().filter(|it| matches!(it, Place::Node(_)));
        let links = machines.keys().flat_map(|from| nodes().map(move |to| (*from, to)));
        let peers: BTreeSet<_> = links.clone().filter(|ends| are_peers(*ends, context)).collect();
        let links = links.filter(|ends| peers.contains(ends) || !matches!(ends.0, Place::Node(_)));
        let pairs = (0..count).flat_map(|one| (1..count).map(move |by| (one, (one + by) % count)));
        let prng = &mut self.fault_prng;
        let Some(&cut) = prng.pick(&pairs.collect::<Vec<_>>()) else { return };
        let third = nodes().find(|it| ![cut.0, cut.1].contains(&machines[it]));
        // With three machines, the liar would be the only way.
        let liar = third.filter(|_| count > 3 && prng.happens(Chance::percent(70)));
        let is_one_way = prng.happens(Chance::percent(50));
        self.context.broken_link = Some(BrokenLink {
            cut,
            is_one_way,
            ends_us: context.now_us + prng.below(LASTS_US_MAX),
            has_ended: false,
            liar,
            links: links.map(|ends| (ends, Detour::default())).collect(),
            machines,
            peers,
            waiting: Vec::new(),
            progress: Progress::new(&self.nodes, pause_us_max(liar)),
        });
        let what = if is_one_way { "link: cut one way" } else { "link: cut both ways" };
        self.context.note(Place::World, 0, what, [cut.0.into(), cut.1.into()]);
        if let Some(liar) = liar {
            self.context.note(liar, 0, "link: a third node lies", [0, 0]);
        }
        self.context.after(TICK_MS * 1_000, Event::LinkTick);
    }

    pub(crate) fn tick_links(&mut self) {
        let context = &mut self.context;
        let Some(mut broken) = context.broken_link.take() else { return };
        broken.has_ended = context.now_us >= broken.ends_us;
        for (from, to) in Vec::from_iter(broken.links.keys().copied()) {
            broken.tick(from, to);
        }
        for (from, to, event) in std::mem::take(&mut broken.waiting) {
            if let Some(event) = broken.admit(from, to, event) {
                context.trace.count("link: a message has waited");
                context.send(from, to, event);
            }
        }
        let is_starting =
            |disk: &Disk| context.now_us < disk.installed_at_us.saturating_add(STARTUP_US);
        // A restore stops all nodes, so waits and elections are not due to the cut until they are back.
        // Nor are they while a page is withheld: its replica stands still, and a leader hands over.
        let is_unserved = |at_us: u64| context.now_us < at_us + PAUSE_US_MAX;
        if context.disks.iter().all(is_starting) || context.unserved_at_us.is_some_and(is_unserved)
        {
            broken.progress = Progress::new(&self.nodes, pause_us_max(broken.liar));
        } else if has_no_other_waits(&context.scenario)
            && let Some(text) = broken.progress.violation(&self.nodes, context.now_us)
        {
            context.checks.violate("broken link", text);
        }
        if context.now_us < broken.ends_us + PAUSE_US_MAX {
            context.broken_link = Some(broken);
            context.after(TICK_MS * 1_000, Event::LinkTick);
        } else if let Some(((from, to), _)) = broken.links.iter().find(|it| !it.1.can_carry()) {
            context.checks.violate("broken link", format!("{from} keeps its detour to {to}"));
        }
    }
}

fn pause_us_max(liar: Option<Place>) -> u64 {
    PAUSE_US_MAX * (1 + u64::from(liar.is_some()))
}

/// With growth validators change, and with sealing pages go missing. Under BFT a device that hangs
/// takes a second vote away.
fn has_no_other_waits(scenario: &Scenario) -> bool {
    let is_steady = match scenario.engine {
        Engine::Raft => true,
        Engine::Bft => !has_devices(scenario),
        Engine::Switch => false,
    };
    is_steady && !scenario.growth && !scenario.sealing && scenario.byzantine == 0
}

fn are_peers(ends: (Place, Place), context: &Context) -> bool {
    let (Place::Node(one), Place::Node(other)) = ends else { return false };
    let chains = |node| context.cluster.hosted(node).iter().map(|(chain, _)| *chain);
    one != other && chains(one).any(|chain| chains(other).any(|it| it == chain))
}

fn machine_of(place: Place, context: &Context) -> Option<u16> {
    match place {
        Place::Node(node) => context.cluster.hosted(node).first().map(|(_, validator)| *validator),
        Place::Router(number) | Place::Relay(number) => Some(number),
        Place::Client(_) | Place::World => None,
    }
}
