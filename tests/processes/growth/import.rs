//! An import runs while an operator gives random orders and processes die.
//!
//! `TRIBUTARY_GROWTH_SEED` chooses the orders, but not their timing.

use rand::rngs::SmallRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};

use super::*;
use crate::data::{payments, slice};
use crate::import::check_totals;

const SEED: &str = "TRIBUTARY_GROWTH_SEED";
const SEED_DEFAULT: u64 = 1;
const ORDERS: [Order; 4] = [Order::Add, Order::Split, Order::Move, Order::Drain];
const HF_CHAIN: u64 = 3;
/// Each added chain has three more processes.
const USER_CHAINS_MAX: usize = 4;
const SLOTS: u16 = 16_384;

#[derive(Debug, Clone, Copy)]
enum Order {
    Add,
    Split,
    Move,
    Drain,
}

struct Operator<'a> {
    cluster: &'a Cluster,
    random: SmallRng,
}

/// The file grows in four steps, so that every kind of order meets an import, however fast that is.
#[test]
fn an_import_is_right_to_the_penny_while_slots_move_validators_change_and_processes_die() {
    let seed = std::env::var(SEED).map_or(SEED_DEFAULT, |seed| seed.parse().expect(SEED));
    println!("{SEED}={seed}");
    let (files, parts) = (scratch(), scratch());
    let data = payments(files.path());
    let cluster = Cluster::up(&["--chains", "2"]);
    let mut operator = Operator { cluster: &cluster, random: SmallRng::seed_from_u64(seed) };
    let mut first = ORDERS;
    // A split needs a chain with fewer slots.
    first[1..].shuffle(&mut operator.random);
    for (step, order) in (1..).zip(first) {
        let part = slice(parts.path(), data.rows * step / first.len());
        let mut import = cluster.spawn(&["--output", "json", "import", shown(&part.path)]);
        operator.carry_out(order, true);
        while import.try_wait().expect("a child").is_none() {
            let (order, replaces) = (operator.pick(&ORDERS), operator.random.random_ratio(1, 4));
            operator.carry_out(order, replaces);
        }
        let output = import.wait_with_output().expect("the import ends");
        assert!(output.status.success(), "{}", text(&output.stderr));
    }
    check_totals(&cluster, &data.totals);
    let again = cluster.json(&["import", shown(&data.path)]);
    assert_eq!(again["submitted"], 0, "{again}");
    assert_eq!(again["outcomes"]["committed"], data.rows, "{again}");
}

impl Operator<'_> {
    /// While slots move, a process dies and a validator may be replaced. The books always balance.
    fn carry_out(&mut self, order: Order, replaces: bool) {
        let (cluster, chains) = (self.cluster, self.user_chains());
        let Some(line) = self.command(order, &chains) else { return };
        self.run(&format!("chain {line} --rate 2000 --no-wait"), &[]);
        let processes = cluster.processes("");
        let victim = processes.choose(&mut self.random).expect("a process");
        println!("kill {victim}");
        cluster.signal(victim, Signal::SIGKILL);
        if replaces {
            self.replace_validator();
        }
        wait_until(&line, WAIT, || {
            cluster.run(&["books"]);
            cluster.json(&["operations"]).as_array().expect("a list").is_empty()
        });
    }

    /// `None` if the order is not possible now.
    fn command(&mut self, order: Order, chains: &[(u64, u64)]) -> Option<String> {
        let owners: Vec<_> = chains.iter().filter(|it| it.1 > 0).map(|it| it.0).collect();
        let giver = self.pick(&owners);
        let others: Vec<_> = chains.iter().copied().filter(|it| it.0 != giver).collect();
        Some(match order {
            Order::Add if chains.len() == USER_CHAINS_MAX => return None,
            Order::Add => self.pick(&["add", "add --take-share"]).to_owned(),
            Order::Split => {
                let (fullest, emptiest) = (chains.last()?.0, chains.first()?.0);
                format!("split {fullest} --into {emptiest}")
            }
            Order::Move => {
                let [one, other] = [(); 2].map(|()| self.random.random_range(0..SLOTS));
                let to = self.pick(&others).0;
                format!("move --slots {}-{} --to {to}", one.min(other), one.max(other))
            }
            Order::Drain if owners.len() > 1 => format!("drain {giver}"),
            Order::Drain => format!("drain {giver} --into {}", self.pick(&others).0),
        })
    }

    fn replace_validator(&mut self) {
        let chains = self.user_chains().into_iter().map(|it| it.0).chain([HF_CHAIN]);
        let chain = self.pick(&chains.collect::<Vec<_>>()).to_string();
        let listed = self.cluster.json(&["validator", "list", "--chain", &chain]);
        let one = listed.as_array().and_then(|all| all.choose(&mut self.random)).expect("a list");
        self.run(&format!("validator replace {} --chain {chain}", one["validator"]), &["safe to"]);
    }

    /// Each with its number of slots, and ascending by that.
    fn user_chains(&self) -> Vec<(u64, u64)> {
        let listed = self.cluster.json(&["chain", "slots"]);
        let pair = |it: &serde_json::Value| it["chain"].as_u64().zip(it["count"].as_u64());
        let mut chains: Vec<_> = listed.as_array().expect("a list").iter().flat_map(pair).collect();
        chains.sort_by_key(|(_, count)| *count);
        chains
    }

    fn run(&self, line: &str, parts: &[&str]) {
        println!("{line}");
        self.cluster.says(line, 0, parts);
    }

    fn pick<T: Copy>(&mut self, among: &[T]) -> T {
        *among.choose(&mut self.random).expect("there is a choice")
    }
}
