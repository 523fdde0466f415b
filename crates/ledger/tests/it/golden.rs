//! Golden hashes, which every replica and auditor must compute. If one changes, the format has
//! changed.

mod bft;

use tributary_ledger::{Genesis, Parameters};
use tributary_types::PaymentKind;

use crate::harness::{HF, ONE, World, float};

#[test]
fn the_hashes_of_the_genesis_and_of_one_block_never_change() {
    for (rules, golden) in (1..).zip(GOLDEN) {
        assert_eq!(hashes(Parameters { rules, ..Parameters::default() }), golden);
    }
}

#[test]
fn a_genesis_without_a_rules_version_has_version_1() {
    let mut file = serde_json::to_value(&World::new(2).genesis).unwrap();
    let check = |file: &serde_json::Value| {
        let genesis: Genesis = serde_json::from_value(file.clone()).unwrap();
        let hash = genesis.hash().to_string();
        assert_eq!((genesis.parameters.rules, hash.as_str()), (1, GOLDEN[0][0]));
    };
    file["parameters"].as_object_mut().unwrap().remove("rules");
    check(&file);
    file.as_object_mut().unwrap().remove("parameters");
    check(&file);
}

fn hashes(parameters: Parameters) -> Vec<String> {
    let mut world = World::with(2, parameters);
    let cluster = world.genesis.hash();
    let header = |world: &World, chain| world.ledger(chain).header().hash(&cluster).to_string();
    let mut found = vec![cluster.to_string(), header(&world, ONE), header(&world, HF)];
    let shop = world.open_merchant("shop", float(10, 5));
    let alice = world.open("alice", ONE, 1_000);
    world.pay(ONE, PaymentKind::Payment, alice, shop, 300);
    world.pay(ONE, PaymentKind::Refund, shop, alice, 400);
    world.settle();
    found.extend([header(&world, ONE), header(&world, HF)]);
    found
}

/// By rules version.
const GOLDEN: [[&str; 5]; 5] = [
    [
        "6b1ac69367fdd65811a8dab02d8d98b4a01f61ce4425f69ed90532c19a375cd0",
        "8b0b04c178f79b34a7319919c0afdfa3ecec0dad333008c170aec68725f5e21f",
        "250e8af81b2d197c927646bd86d50c59d6b01adac162bd02a3cae621eb23d07e",
        "d6d0c8ee727951267d3fe8fc247e345979db92c07ded677c6ea7017d947b4a97",
        "f5962ddd9553235fa62aa6470ee3d031cadb32f9a750c553dc497ab65e0282e8",
    ],
    [
        "9c4b184cc0aa823f797467973edf4ade6fe71b02e445b8fd890f32f6efd461b7",
        "8ff255e6fae5a25f6baa8d62f69d7a1b0d14c01dc390a0d7a80f287d39c8c2e2",
        "352fb00cb9117dd3237a8073807a9c3dd3849aa9b3cb22ae07941d2148fc3e49",
        "c227cc703fb724baca90739bebc1cdc954046f2c2428538919b584a8a6e8cb7b",
        "5eb0420b995152e0f0e548e05dbb88f5724beeb1bd6e5d9aef7838514aaf60a0",
    ],
    [
        "a31b2bfecc971de5d8144aa9f50e5427ad0e3b2f242801439f0f79bee9b54ebd",
        "2d296c67af3b0dd0de72b1162b2164036ec462c52889e27799a0b1d7f6af8afd",
        "d28b086444a1dd7c55e7a48e4ab3408dfbc529d4d9213e0f63b395249a0ae81a",
        "75038d5278cf959582275a387b7354d78e621d62f61d39fee8c63c51d0c99488",
        "4b32a8314eba8fd2202a0716651f804ab89d9f759ea2278de824370a58a32bde",
    ],
    [
        "72ed3353a7371f6d79f4e58b8c2aa324e004ef8bd0e967a58f5947506ffaa918",
        "791f6bbf67c98b03e3e213a908cea95ae4064efa1b2bc870ea55948b8358e07e",
        "7824d23d50dc4b3cc7f39b9c2aa326f0919e8ad4e2b84fb7e69d3678bf3e2ee2",
        "2b1c028b7dad714bd9c73a11fb6d54087a9834fea0ab057a887420a0813640b3",
        "14b91e1fea454f68ba661d428d9a97c20afb4cab877247a06079978cf259c99e",
    ],
    [
        "424a76d3b6997ec47880eabdb16e598d18135a2c13f2dd6f4a8ca7701c56ec3e",
        "e5a1a72721a1bdb1819e428bd6f5d9d7ed992d10e3e34d85ba5550fd3d217017",
        "bc23e05a231c419b85d818de06ee56735324cd7202be23608071b82e6f18d628",
        "b5ff9fc75ac1a1ac33ede2e62f89c83356413a4a2fff65c0a717ad39e5319be5",
        "f2a26fe658077e998b53bcab6e615854c5bb9b7d3a90d152eab1326f7bce8022",
    ],
];
