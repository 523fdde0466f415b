//! The state that both kinds of chain have: rules, registry, accounts, id window, channels, terms.
//!
//! [`parts`] lists all parts of a state, those of each kind of chain too. Read it first: [`roots`],
//! [`page`], [`restore`] and [`validate`] follow that list.

pub mod account;
pub(crate) mod channels;
pub(crate) mod id_window;
pub mod merchant;
pub mod proxy;
pub mod registry;
pub(crate) mod rules;

pub(crate) mod parts;

pub mod page;
pub mod restore;
pub mod roots;
pub mod validate;

use tributary_chain::operation::RegistryChange;
use tributary_chain::{Delivery, Inbox, InboxError, Message};
use tributary_types::{AccountId, AssetId, ChainId, InstitutionId};

use crate::collections::expiring::ExpiringTable;
use crate::collections::hashed::Hashed;
use crate::collections::index_key::IndexKey;
use crate::collections::table::Table;
use crate::credit::Credit;
use crate::engine::EngineState;
use crate::epochs::EpochState;
use crate::features::charter::{ActLog, Consortium, Governance};
use crate::features::clearing::Tallies;
use crate::features::compliance::Compliance;
use crate::floats::Floats;
use crate::genesis::{Genesis, GenesisError};
use crate::greetings::Peers;
use crate::hf::recalls::Recalls;
use crate::resharding::{LostChains, ShapeState};
use crate::rules_version::RULES_MAX;
use crate::signers::AccountSigners;
use crate::state::account::Account;
use crate::state::channels::Channels;
use crate::state::id_window::IdWindow;
use crate::state::registry::Registry;
use crate::state::rules::Rules;
use crate::terms::TermsState;

#[derive(Debug, Clone)]
pub(crate) struct Core {
    pub(crate) index_key: IndexKey,
    pub(crate) rules: Rules,
    pub(crate) registry: Hashed<Registry>,
    pub(crate) accounts: Table<Account>,
    pub(crate) signers: ExpiringTable<AccountSigners>,
    pub(crate) credit: Credit,
    pub(crate) window: IdWindow,
    pub(crate) channels: Channels,
    pub(crate) peers: Hashed<Peers>,
    /// No part of the state: see [`Ledger::decode_like`](crate::Ledger::decode_like).
    pub(crate) decoder: u64,
    pub(crate) terms: TermsState,
    pub(crate) shape: ShapeState,
    pub(crate) lost: Hashed<LostChains>,
    pub(crate) engine: Hashed<Option<EngineState>>,
    pub(crate) epochs: Hashed<EpochState>,
    pub(crate) governance: Hashed<Governance>,
    pub(crate) consortium: Hashed<Consortium>,
    pub(crate) acts: ActLog,
    pub(crate) floats: Hashed<Floats>,
    pub(crate) recalls: Hashed<Recalls>,
    pub(crate) tallies: Tallies,
    pub(crate) compliance: Compliance,
}

impl Core {
    pub(crate) fn genesis(
        genesis: &Genesis,
        chain: ChainId,
        index_key: IndexKey,
    ) -> Result<Self, GenesisError> {
        let mut core = Self::without_accounts(genesis, chain, index_key)?;
        for asset in &genesis.assets {
            core.open_accounts_of_asset(asset.id);
        }
        Ok(core)
    }

    /// The state at height 0 without accounts.
    pub(crate) fn without_accounts(
        genesis: &Genesis,
        chain: ChainId,
        index_key: IndexKey,
    ) -> Result<Self, GenesisError> {
        let rules = Rules::of(genesis, chain)?;
        let peers = genesis.chains.iter().filter(|peer| peer.id != chain);
        let inboxes = peers.filter_map(|peer| {
            genesis.validator_set(peer.id).map(|validators| (peer.id, Inbox::new(validators)))
        });
        Ok(Self {
            index_key,
            window: IdWindow::new(&rules.parameters, index_key),
            registry: Hashed::new(Registry::of(&genesis.assets, &genesis.institutions)?),
            accounts: Table::new(index_key),
            channels: Channels::new(chain, inboxes),
            peers: Hashed::new(Peers::default()),
            decoder: RULES_MAX,
            signers: ExpiringTable::default(),
            credit: Credit::default(),
            terms: TermsState::new(index_key),
            engine: Hashed::new(EngineState::at_genesis(genesis, chain)),
            epochs: Hashed::new(EpochState::default()),
            governance: Hashed::new(Governance::default()),
            consortium: Hashed::new(Consortium::default()),
            acts: ActLog::default(),
            lost: Hashed::new(LostChains::default()),
            floats: Hashed::new(Floats::default()),
            recalls: Hashed::new(Recalls::default()),
            tallies: Tallies::default(),
            compliance: Compliance::default(),
            shape: ShapeState::new(
                genesis.added_chain(chain).is_some(),
                rules.first_validators.clone(),
            ),
            rules,
        })
    }

    /// Whether this chain stopped sending transfers and announcements to `peer`. It does so once
    /// the peer's quorum has signed a message that breaks the rules: replies from the peer are then
    /// ignored. It also does so for a lost chain.
    pub(crate) fn is_given_up(&self, peer: ChainId) -> bool {
        self.rules.version.gives_up_frozen_chains
            && self.channels.inbox(peer).is_some_and(|inbox| inbox.evidence().is_some())
            || self.lost.get().given_up.contains(&peer)
    }

    /// Refuses a header of another epoch or of a chain that the charter excludes, and messages that this
    /// chain's rules do not know yet.
    pub(crate) fn check_kinds(&self, delivery: &Delivery) -> Result<(), InboxError> {
        self.check_epoch(&delivery.header)?;
        if !self.governance.get().hears(delivery.source())
            || self.lost.get().given_up.contains(&delivery.source())
        {
            return Err(InboxError::UnknownSource(delivery.source()));
        }
        let is_known = |it| self.rules.version.has_shape || !matches!(it, &Message::Shape(_));
        let is_usual = self.rules.version.has_shape || delivery.certificate.successions.is_empty();
        if is_usual && delivery.messages.iter().all(is_known) && !self.awaits_rules(delivery) {
            Ok(())
        } else {
            Err(InboxError::OldRules)
        }
    }

    /// The account that holds this chain's debt to `peer`.
    pub(crate) fn control(&self, peer: ChainId, asset: AssetId) -> Option<u32> {
        self.accounts.find(AccountId::control(self.rules.chain, peer, asset))
    }

    /// Applies a change of the registry, made here or announced by the HF chain. Opens the issuer
    /// and control accounts that it requires: one per institution and asset, one per peer and
    /// asset.
    pub(crate) fn change_registry(&mut self, change: &RegistryChange) {
        self.registry.change().apply(change);
        match change {
            RegistryChange::Asset(asset) => self.open_accounts_of_asset(asset.id),
            RegistryChange::Institution(institution) => {
                let assets: Vec<_> = self.registry.get().assets().map(|asset| asset.id).collect();
                for asset in assets {
                    self.open_issuer(institution.id, asset);
                }
            }
            RegistryChange::AddKey(_) | RegistryChange::RevokeKey(_) => {}
        }
    }

    fn open_accounts_of_asset(&mut self, asset: AssetId) {
        let registry = self.registry.get();
        let institutions: Vec<_> = registry.institutions().map(|entry| entry.id).collect();
        for institution in institutions {
            self.open_issuer(institution, asset);
        }
        self.open_controls(asset);
    }

    pub(crate) fn open_controls(&mut self, asset: AssetId) {
        let peers: Vec<_> = self.channels.peers().collect();
        for peer in peers {
            self.open_if_missing(AccountId::control(self.rules.chain, peer, asset), asset);
        }
    }

    fn open_issuer(&mut self, institution: InstitutionId, asset: AssetId) {
        self.open_if_missing(AccountId::issuer(institution, asset, self.rules.chain), asset);
    }

    pub(crate) fn open_if_missing(&mut self, id: AccountId, asset: AssetId) {
        if self.accounts.find(id).is_none() {
            self.accounts.insert(Account::open(id, asset, None));
        }
    }
}
