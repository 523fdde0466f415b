//! A cluster whose keys the tests have, and a folder in which they run the program.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use serde::Serialize;
use tributary_chain::certificate::{ValidatorSet, Vote};
use tributary_chain::epoch::{Cut, Epoch, EpochStart, EpochStep, Epochs, Restore, ShortId};
use tributary_chain::merkle::TreeCommitment;
use tributary_chain::succession::Succession;
use tributary_chain::{Body, Certificate, Header};
use tributary_ledger::Genesis;
use tributary_ledger::proof::{BlockProof, EpochsProof, RoutesProof, ShapeProof};
use tributary_ledger::roots::StateParts;
use tributary_ledger::shape::{AddedChain, ChainStatus};
use tributary_types::{
    BlockHeight, ChainId, Domain, Encode as _, Hash, InstitutionId, SigningKey, TimeMs,
};
use tributary_verifier::Proof;

pub const PROGRAM: &str = env!("CARGO_BIN_EXE_tributary-verify");
pub const USER: ChainId = ChainId::new(1);
pub const HF: ChainId = ChainId::new(2);
pub const ADDED: ChainId = ChainId::new(3);
const VALIDATORS: u8 = 4;

pub struct World {
    pub genesis: Genesis,
    pub folder: tempfile::TempDir,
}

fn keys(seed: u8) -> Vec<SigningKey> {
    (seed..seed + VALIDATORS).map(|it| SigningKey::from_seed([it; 32])).collect()
}

fn set(version: usize, seed: u8) -> ValidatorSet {
    ValidatorSet::new(version as u64, keys(seed).iter().map(SigningKey::public).collect()).unwrap()
}

fn votes(seed: u8, hash: &Hash) -> Vec<Vote> {
    (0..).zip(keys(seed)).map(|(index, key)| Vote::sign(index, &key, hash)).collect()
}

/// One second for each block.
pub fn time_of(height: u64) -> TimeMs {
    TimeMs::new(1_760_000_000_000 + height * 1_000)
}

pub fn header(chain: ChainId, height: u64) -> Header {
    Header {
        chain,
        height: BlockHeight::new(height),
        parent: Hash::ZERO,
        time: time_of(height),
        validator_set: Hash::ZERO,
        body_root: Hash::ZERO,
        receipts_root: Hash::ZERO,
        state_root: Hash::ZERO,
        channels_root: Hash::ZERO,
    }
}

pub fn empty_state() -> StateParts {
    let (tree, zero) = (TreeCommitment::of(Vec::new()), Hash::ZERO);
    StateParts {
        accounts: tree,
        proxies: tree,
        merchants: tree,
        registry: zero,
        routes: zero,
        id_window: zero,
        channels: zero,
        transfers: zero,
        settlement: zero,
    }
}

impl World {
    /// The first validators of both chains have the seed 0.
    pub fn new() -> Self {
        let operator = SigningKey::from_seed([200; 32]).public();
        let alpha = tributary_testing::institution(InstitutionId::new(1), "alpha", operator);
        let validators = |_| set(0, 0).keys().to_vec();
        let genesis = tributary_testing::genesis(&[USER], HF, validators, vec![alpha]);
        let world = Self { genesis, folder: tempfile::tempdir().unwrap() };
        world.write("genesis", &world.genesis);
        world
    }

    /// `seeds` stand for the chain's validator sets, from the first to the one that signs.
    pub fn certify(&self, header: Header, descendants: u64, seeds: &[u8]) -> BlockProof {
        let (cluster, last) = (self.genesis.hash(), seeds[seeds.len() - 1]);
        let header = Header { validator_set: set(seeds.len() - 1, last).hash(), ..header };
        let mut signed = header.clone();
        let child = |_| {
            let (height, parent) = (signed.height.next(), signed.hash(&cluster));
            signed = Header { height, parent, ..signed.clone() };
            signed.clone()
        };
        let descendants = (0..descendants).map(child).collect();
        let succession = |(index, pair): (usize, &[u8])| {
            let next = set(index + 1, pair[1]);
            let hash = Succession::signing_hash(&cluster, header.chain, &next);
            Succession { votes: votes(pair[0], &hash), next }
        };
        let successions = seeds.windows(2).enumerate().map(succession).collect();
        let certificate = Certificate { votes: votes(last, &signed.hash(&cluster)), successions };
        BlockProof { header, descendants, certificate, shape: None }
    }

    pub fn block(&self, header: Header, seeds: &[u8]) -> Proof {
        Proof::Block(Box::new(self.certify(header, 0, seeds)))
    }

    /// The HF chain's word that [`ADDED`] has first validators with the seed `first`.
    pub fn shape(&self, height: u64, seeds: &[u8], first: u8) -> ShapeProof {
        let (validators, status) = (set(0, first), ChainStatus::Active);
        let added = vec![AddedChain { id: ADDED, validators, created: time_of(0), status }];
        let (routes, placement) = (self.genesis.routes.clone(), Vec::new());
        let lists =
            (Domain::StatePart.hash_value(&added), Domain::StatePart.hash_value(&placement));
        let registry = Domain::StatePart.hash_value(&(Hash::ZERO, lists));
        let parts = StateParts { registry, routes: routes.hash(), ..empty_state() };
        let BlockProof { header, descendants, certificate, .. } =
            self.certify(Header { state_root: parts.root(), ..header(HF, height) }, 0, seeds);
        let routes = RoutesProof { header, descendants, certificate, parts, routes };
        ShapeProof { routes, added, rest: Hash::ZERO, placement }
    }

    /// The record of a restore that keeps `cut` blocks of each chain, and the `body_root` after it.
    pub fn restore(&self, cut: u64, began: u64, seeds: &[u8]) -> (EpochsProof, Hash) {
        let cuts = [USER, HF, ADDED].map(|chain| Cut {
            chain,
            height: BlockHeight::new(cut),
            time: time_of(cut),
        });
        let restore = Restore { backup: ShortId(cut), cuts: cuts.into() };
        let epochs = Epoch::append(&[], restore, Hash::ZERO, time_of(began));
        let start = EpochStart { epochs: epochs.clone(), hf_block: None };
        let body = Body::root_of_bytes(&EpochStep::Begin(Box::new(start)).into_body().to_bytes());
        let body_root = Epochs { begun: epochs.clone(), awaited: None }.body_root(body);
        let block = self.certify(Header { body_root, ..header(HF, cut + 2) }, 0, seeds);
        (EpochsProof { epochs, block }, body_root)
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub fn write(&self, name: &str, value: &impl Serialize) {
        fs::write(self.path(name), serde_json::to_vec_pretty(value).unwrap()).unwrap();
    }

    /// Checks the exit code and a part of the output, and returns the output.
    #[track_caller]
    pub fn says(&self, line: &str, code: i32, part: &str) -> String {
        let mut command = Command::new(PROGRAM);
        let output = command.current_dir(&self.folder).args(line.split(' ')).output().unwrap();
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{line}:\n{said}");
        assert!(said.contains(part), "{line} does not say {part:?}:\n{said}");
        said
    }
}
