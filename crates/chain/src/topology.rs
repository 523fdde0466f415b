//! The topology in the ledger: which processes the cluster has, where they listen, and which
//! validators each node hosts. The HF chain keeps it, and proves it to every process.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};
use thiserror::Error;
use tributary_types::codec::{decode_list, encode_list};
use tributary_types::{
    ChainId, Decode, DecodeError, Domain, Encode, Hash, InstitutionId, PublicKey, Reader, canonical,
};

use crate::trust::{PeerName, TrustList};

pub const PROCESSES_MAX: usize = 1_024;
/// Most processes that a member lists without the consent of others.
pub const MEMBER_PROCESSES_MAX: usize = 128;
/// Most replicas of all nodes together.
pub const REPLICAS_MAX: usize = 8_192;
/// So many removed processes are remembered, and as many removed replicas. Older ones are forgotten.
pub const REMOVED_MAX: usize = 8_192;
/// The longest host name, a colon and a port.
pub const ADDRESS_BYTES_MAX: usize = 253 + 6;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LedgerTopology {
    /// The number of changes. It is 0 while the cluster has only topology files.
    pub serial: u64,
    /// Whether a chain runs BFT, or is about to. It never becomes `false` again.
    pub uses_bft: bool,
    /// In the order in which they were added.
    pub processes: Vec<ListedProcess>,
    /// These names are not used again, and no longer count in topology files. Oldest first.
    pub removed_processes: Vec<PeerName>,
    /// The same for validators, by chain and number.
    pub removed_replicas: Vec<(ChainId, u16)>,
}
canonical!(LedgerTopology {
    serial: u64,
    uses_bft: bool,
    processes: Vec<ListedProcess>,
    removed_processes: Vec<PeerName>,
    removed_replicas: Vec<(ChainId, u16)>,
});

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListedProcess {
    pub name: PeerName,
    pub kind: ProcessKind,
    /// For QUIC. Relays and gateways have none.
    pub address: Option<ListedAddress>,
    pub http: ListedAddress,
    /// Only routers and gateways have one.
    pub institution: Option<InstitutionId>,
    /// Of a router, if it is known. It is revoked when the router is removed.
    pub batch_key: Option<PublicKey>,
    /// Only a node has any, at most one of each chain, in ascending order.
    pub replicas: Vec<ListedReplica>,
}
canonical!(ListedProcess {
    name: PeerName,
    kind: ProcessKind,
    address: Option<ListedAddress>,
    http: ListedAddress,
    institution: Option<InstitutionId>,
    batch_key: Option<PublicKey>,
    replicas: Vec<ListedReplica>,
});

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[repr(u8)]
pub enum ProcessKind {
    ShardNode = 1,
    HfAggregator = 2,
    Router = 3,
    Relay = 4,
    Observer = 5,
    Gateway = 6,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListedReplica {
    pub chain: ChainId,
    pub validator: u16,
    /// Tells the node which of its keys signs for this validator.
    pub key: PublicKey,
    /// The validator joins, or its chain is born. Only then its node may start it without data.
    pub is_new: bool,
}
canonical!(ListedReplica { chain: ChainId, validator: u16, key: PublicKey, is_new: bool });

/// A host and a port, as text. The chain checks only its length and its characters.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct ListedAddress(String);

/// No part of it undoes another change, and none fails because it is done already. So a member cannot spoil
/// the change that others have approved by changing its own entries first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopologyChange {
    /// Under a charter: the member that makes it alone. See [`LedgerTopology::is_own`].
    pub member: Option<InstitutionId>,
    pub uses_bft: bool,
    pub remove_processes: Vec<PeerName>,
    pub remove_replicas: Vec<(ChainId, u16)>,
    /// Each is added, or gives the process of its name its addresses. Its replicas come beside those that the
    /// node has. One that the node has already can only cease to be new.
    pub put: Vec<ListedProcess>,
}
canonical!(TopologyChange {
    member: Option<InstitutionId>,
    uses_bft: bool,
    remove_processes: Vec<PeerName>,
    remove_replicas: Vec<(ChainId, u16)>,
    put: Vec<ListedProcess>,
});

/// Why a change of the topology is refused.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum TopologyChangeError {
    #[error("an address has 1 to {ADDRESS_BYTES_MAX} characters of a host name or an IP address")]
    Address,
    #[error("{0} was removed, and a name is not used twice: choose another one")]
    RemovedName(PeerName),
    #[error("{0} has fields that do not fit its role, or would change its role")]
    WrongFields(PeerName),
    #[error("validator {1} of chain {0} has another node or key")]
    ReplicaTaken(ChainId, u16),
    #[error("{1} has a validator of chain {0} already")]
    ChainTwice(ChainId, PeerName),
    #[error("the topology has room for {PROCESSES_MAX} processes and {REPLICAS_MAX} replicas")]
    Full,
}

impl LedgerTopology {
    #[must_use]
    pub fn process(&self, name: &str) -> Option<&ListedProcess> {
        self.processes.iter().find(|process| process.name.as_str() == name)
    }

    /// Each with its node.
    pub fn replicas(&self) -> impl Iterator<Item = (&ListedProcess, &ListedReplica)> {
        self.processes.iter().flat_map(|node| node.replicas.iter().map(move |it| (node, it)))
    }

    #[must_use]
    pub fn has_removed(&self, name: &str) -> bool {
        self.removed_processes.iter().any(|removed| removed.as_str() == name)
    }

    /// The topology after a change, with the next serial.
    ///
    /// # Errors
    /// [`TopologyChangeError`] if the change does not fit this topology.
    pub fn after(&self, change: &TopologyChange) -> Result<Self, TopologyChangeError> {
        let put_replicas: usize = change.put.iter().map(|process| process.replicas.len()).sum();
        if change.put.len().max(change.remove_processes.len()) > PROCESSES_MAX
            || put_replicas.max(change.remove_replicas.len()) > REPLICAS_MAX
        {
            return Err(TopologyChangeError::Full);
        }
        let mut next = self.clone();
        (next.serial, next.uses_bft) = (self.serial + 1, self.uses_bft || change.uses_bft);
        next.remove(change);
        change.put.iter().try_for_each(|process| next.put(process))?;
        if next.processes.len() > PROCESSES_MAX || next.replicas().count() > REPLICAS_MAX {
            return Err(TopologyChangeError::Full);
        }
        // A validator has one node for life, because no other one has its votes.
        let mut places = BTreeSet::new();
        if let Some((_, twice)) = next.replicas().find(|(_, it)| !places.insert(it.place())) {
            return Err(TopologyChangeError::ReplicaTaken(twice.chain, twice.validator));
        }
        forget_oldest(&mut next.removed_processes);
        forget_oldest(&mut next.removed_replicas);
        Ok(next)
    }

    /// Whether a change concerns only this member's processes, and gives none of them a validator.
    /// The node of a validator speaks for it, so that needs the consent of the others.
    #[must_use]
    pub fn is_own(
        &self,
        change: &TopologyChange,
        member: InstitutionId,
        trust: &TrustList,
    ) -> bool {
        let owns = |name: &PeerName| {
            trust.owner_of(name.as_str()).is_some_and(|owner| owner.institution == member)
        };
        let own: Vec<_> = self.processes.iter().filter(|it| owns(&it.name)).collect();
        let places: BTreeSet<_> =
            own.iter().flat_map(|it| &it.replicas).map(ListedReplica::place).collect();
        let is_own = |new: &ListedProcess| {
            owns(&new.name)
                && new.institution.is_none_or(|institution| institution == member)
                && new.replicas.iter().all(|it| places.contains(&it.place()))
        };
        let added = change.put.iter().filter(|it| self.process(it.name.as_str()).is_none()).count();
        self.serial > 0
            && (self.uses_bft || !change.uses_bft)
            && (added == 0 || own.len() + added <= MEMBER_PROCESSES_MAX)
            && change.put.iter().all(is_own)
            && change.remove_processes.iter().all(owns)
            && change.remove_replicas.iter().all(|place| places.contains(place))
    }

    /// Only what is listed is removed and remembered.
    fn remove(&mut self, change: &TopologyChange) {
        let places: BTreeSet<_> = change.remove_replicas.iter().copied().collect();
        for process in &mut self.processes {
            let leaves = change.remove_processes.contains(&process.name);
            let removed =
                process.replicas.extract_if(.., |it| leaves || places.contains(&it.place()));
            self.removed_replicas.extend(removed.map(|replica| replica.place()));
        }
        let removed =
            self.processes.extract_if(.., |it| change.remove_processes.contains(&it.name));
        self.removed_processes.extend(removed.map(|process| process.name));
    }

    /// A replica that was removed is passed over.
    fn put(&mut self, new: &ListedProcess) -> Result<(), TopologyChangeError> {
        if self.has_removed(new.name.as_str()) {
            return Err(TopologyChangeError::RemovedName(new.name.clone()));
        }
        let known = self.processes.iter().position(|it| it.name == new.name);
        let keeps_role =
            |old: &ListedProcess| (old.kind, old.institution) == (new.kind, new.institution);
        if !new.fits_its_kind() || known.is_some_and(|place| !keeps_role(&self.processes[place])) {
            return Err(TopologyChangeError::WrongFields(new.name.clone()));
        }
        let mut replicas =
            known.map(|place| self.processes[place].replicas.clone()).unwrap_or_default();
        for replica in new.replicas.iter().filter(|it| !self.removed_replicas.contains(&it.place()))
        {
            match replicas.iter_mut().find(|old| old.chain == replica.chain) {
                None => replicas.push(*replica),
                Some(old) if old.validator != replica.validator => {
                    return Err(TopologyChangeError::ChainTwice(old.chain, new.name.clone()));
                }
                Some(old) if old.key != replica.key => {
                    return Err(TopologyChangeError::ReplicaTaken(old.chain, old.validator));
                }
                Some(old) => old.is_new &= replica.is_new,
            }
        }
        replicas.sort_by_key(ListedReplica::place);
        let new = ListedProcess { replicas, ..new.clone() };
        match known {
            Some(place) => self.processes[place] = new,
            None => self.processes.push(new),
        }
        Ok(())
    }
}

/// What a node signs with the key that it offers for a validator. So no other node can claim that key.
#[must_use]
pub fn key_offer_hash(cluster: &Hash, node: &str, chain: ChainId, validator: u16) -> Hash {
    let place = (chain, validator).to_bytes();
    Domain::KeyOffer.hash_parts(&[cluster.as_bytes(), &place, node.as_bytes()])
}

fn forget_oldest<T>(removed: &mut Vec<T>) {
    removed.drain(..removed.len().saturating_sub(REMOVED_MAX));
}

impl ListedProcess {
    fn fits_its_kind(&self) -> bool {
        self.address.is_some() == self.kind.has_address()
            && self.institution.is_some() == self.kind.has_institution()
            && (self.batch_key.is_none() || self.kind == ProcessKind::Router)
            && (self.replicas.is_empty() || self.kind.is_node())
    }
}

impl ListedReplica {
    #[must_use]
    pub const fn place(&self) -> (ChainId, u16) {
        (self.chain, self.validator)
    }
}

impl ProcessKind {
    const ALL: [Self; 6] = [
        Self::ShardNode,
        Self::HfAggregator,
        Self::Router,
        Self::Relay,
        Self::Observer,
        Self::Gateway,
    ];

    #[must_use]
    pub const fn is_node(self) -> bool {
        matches!(self, Self::ShardNode | Self::HfAggregator)
    }

    /// Whether it listens for QUIC.
    #[must_use]
    pub const fn has_address(self) -> bool {
        !matches!(self, Self::Relay | Self::Gateway)
    }

    #[must_use]
    pub const fn has_institution(self) -> bool {
        matches!(self, Self::Router | Self::Gateway)
    }
}

/// Its role in `tributary run`.
impl fmt::Display for ProcessKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::ShardNode => "shard-node",
            Self::HfAggregator => "hf-aggregator",
            Self::Router => "router",
            Self::Relay => "relay",
            Self::Observer => "observer",
            Self::Gateway => "gateway",
        })
    }
}

impl Encode for ProcessKind {
    fn encode(&self, out: &mut Vec<u8>) {
        out.push(*self as u8);
    }
}

impl Decode for ProcessKind {
    const BYTES_MIN: usize = 1;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let tag = u8::decode(reader)?;
        let invalid = DecodeError::Invalid { what: "kind of process", value: u64::from(tag) };
        Self::ALL.into_iter().find(|kind| *kind as u8 == tag).ok_or(invalid)
    }
}

impl ListedAddress {
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl TryFrom<String> for ListedAddress {
    type Error = TopologyChangeError;
    fn try_from(text: String) -> Result<Self, TopologyChangeError> {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.:[]".contains(&byte);
        let is_valid = (1..=ADDRESS_BYTES_MAX).contains(&text.len()) && text.bytes().all(is_plain);
        if is_valid { Ok(Self(text)) } else { Err(TopologyChangeError::Address) }
    }
}

impl From<ListedAddress> for String {
    fn from(address: ListedAddress) -> Self {
        address.0
    }
}

impl fmt::Display for ListedAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl Encode for ListedAddress {
    fn encode(&self, out: &mut Vec<u8>) {
        encode_list(self.0.as_bytes(), out);
    }
}

impl Decode for ListedAddress {
    const BYTES_MIN: usize = 4;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let bytes: Vec<u8> = decode_list(reader, "address", ADDRESS_BYTES_MAX)?;
        let invalid = DecodeError::Invalid { what: "address of length", value: bytes.len() as u64 };
        String::from_utf8(bytes).ok().and_then(|text| text.try_into().ok()).ok_or(invalid)
    }
}
