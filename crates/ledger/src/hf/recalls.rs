//! Brings a merchant's money home from the user chains when a payment needs it.
//!
//! A *claim* is a fund request directly after a *marker*, which is a request for nothing. The HF
//! chain delays a short answer to a claim, and announces the float
//! [`RECALLED`](crate::state::proxy::RECALLED) meanwhile. Every relay can carry these messages.
//! A parked claim holds no money, and is removed with its one answer.
//!
//! After two markers a claim is *on credit*: the merchant borrows what the recall does not bring.

use tributary_chain::message::FundRequest;
use tributary_chain::{AccountStatus, Message, Outbox};
use tributary_types::{AccountId, Amount, ChainId, TimeMs, canonical};

use crate::balance::Balance;
use crate::execute::block::Block;
use crate::hf::HfChain;
use crate::limits::{OUTBOX_REQUESTS_MAX, RECALL_MS, RECALLED_PROXIES_MAX, RECALLS_MAX};
use crate::state::Core;
use crate::state::merchant::Merchant;
use crate::state::parts::Optional;

/// Most merchants with orders from earlier rules that one block announces.
const OLD_ORDERS_OF_BLOCK_MAX: usize = 256;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Recalls {
    /// The chains whose last request was a marker, and whether it was the second. A delivery may end
    /// after one.
    marked: Vec<(ChainId, (AccountId, bool))>,
    /// Ascending by account.
    open: Vec<Recall>,
    /// From this merchant on, proxies have not been told what an order means under these rules.
    old_orders_from: Option<AccountId>,
}
canonical!(Recalls {
    marked: Vec<(ChainId, (AccountId, bool))>,
    open: Vec<Recall>,
    old_orders_from: Option<AccountId>,
});

#[derive(Debug, Clone, PartialEq, Eq)]
struct Recall {
    account: AccountId,
    /// Oldest first, at most one for each chain.
    claims: Vec<Claim>,
    awaited: Vec<Awaited>,
    /// Until then it stays open for a payment on the HF chain.
    held_until: Option<TimeMs>,
}
canonical!(Recall {
    account: AccountId,
    claims: Vec<Claim>,
    awaited: Vec<Awaited>,
    held_until: Option<TimeMs>,
});

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Claim {
    chain: ChainId,
    amount: Amount,
    until: TimeMs,
    on_credit: bool,
}
canonical!(Claim { chain: ChainId, amount: Amount, until: TimeMs, on_credit: bool });

/// A chain that may still have unreported income.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Awaited {
    chain: ChainId,
    /// The number of the notice in the channel.
    sequence: u64,
    /// The last statement about the merchant when the notice was acknowledged.
    epoch: Option<u64>,
}
canonical!(Awaited { chain: ChainId, sequence: u64, epoch: Option<u64> });

impl Optional for Recalls {
    fn is_absent(&self) -> bool {
        *self == Self::default()
    }
}

impl Recalls {
    pub(crate) fn find(&self, account: AccountId) -> Result<usize, usize> {
        self.open.binary_search_by_key(&account, |it| it.account)
    }
}

impl Core {
    /// Runs when a chain gets rules with recalls.
    pub(crate) fn begin_recalls(&mut self) {
        if self.rules.chain == self.rules.hf_chain {
            self.recalls.change().old_orders_from = self.compliance.restrictions.next_after(None);
        }
    }

    /// When a recall or a kept grant needs a block.
    pub(crate) fn floats_due(&self, now: TimeMs) -> Option<TimeMs> {
        let Recalls { open, old_orders_from, .. } = self.recalls.get();
        let claims = open.iter().flat_map(|it| &it.claims);
        let claims = claims.filter(|it| self.channels.can_send_reply(it.chain)).map(|it| it.until);
        let has_orders = old_orders_from.is_some() && self.check_room_to_announce().is_ok();
        let times = claims.chain(open.iter().filter_map(|it| it.held_until));
        times.chain(has_orders.then_some(now)).chain(self.floats.get().next_expiry()).min()
    }

    /// Remembers a marker. If the request is a claim, returns whether it is on credit.
    pub(super) fn follow_markers(
        &mut self,
        source: ChainId,
        request: &FundRequest,
    ) -> Option<bool> {
        let place = self.recalls.get().marked.iter().position(|it| it.0 == source);
        let marker = place.map(|place| self.recalls.change().marked.remove(place).1);
        let marker = marker.filter(|(account, _)| *account == request.account);
        if self.rules.version.has_recalls && request.amount.is_zero() {
            self.recalls.change().marked.push((source, (request.account, marker.is_some())));
            return None;
        }
        marker.map(|(_, is_second)| is_second)
    }

    /// Finds or adds a recall. Recalls leave half of a silent chain's outbox to other announcements.
    fn open_recall(&mut self, account: AccountId) -> Option<usize> {
        let has_room = |chain| self.channels.has_room(chain, OUTBOX_REQUESTS_MAX / 2, usize::MAX);
        if self.check_room_to_announce().is_err() || !self.active_chains().into_iter().all(has_room)
        {
            return None;
        }
        let most = RECALLS_MAX.min(RECALLED_PROXIES_MAX / self.rules.user_chains.len().max(1));
        match self.recalls.get().find(account) {
            Err(place) if self.recalls.get().open.len() < most => {
                let (claims, awaited) = (Vec::new(), Vec::new());
                let recall = Recall { account, claims, awaited, held_until: None };
                self.recalls.change().open.insert(place, recall);
                Some(place)
            }
            found => found.ok(),
        }
    }

    fn announce_float(&mut self, merchant: &Merchant) {
        self.announce_where_possible(self.notice_of(merchant));
    }

    /// A statement that arrives with the acknowledgement may be older than the notice. So the chain
    /// then gets a second notice, which causes another statement.
    fn still_awaits(&mut self, merchant: &Merchant, awaited: &mut Awaited) -> bool {
        let chain = awaited.chain;
        if !self.is_active(chain) {
            return false;
        }
        let epoch = merchant.chain(chain).map_or(0, |it| it.epoch);
        let heard = self.channels.outbox(chain).map_or(0, Outbox::acknowledged_sequence);
        if awaited.epoch.is_none()
            && heard >= awaited.sequence
            && self.channels.can_send_request(chain)
        {
            awaited.epoch = Some(epoch);
            let notice = self.notice_of(merchant);
            self.channels.send(chain, Message::Merchant(notice));
        }
        awaited.epoch.is_none_or(|before| epoch <= before)
    }
}

impl HfChain {
    /// Keeps the merchant's money on the HF chain for a while, if the limits allow it.
    pub(crate) fn recall_floats(&self, core: &mut Core, number: u32, time: TimeMs) {
        let merchant = self.merchants.row(number);
        let is_new = core.recalls.get().find(merchant.id).is_err();
        let Some(place) = core.open_recall(merchant.id) else { return };
        core.recalls.change().open[place].held_until = Some(time.plus_ms(RECALL_MS));
        if is_new {
            core.announce_float(merchant);
        }
    }

    /// Returns `false` if the claim must be answered at once.
    pub(super) fn park_claim(
        &self,
        core: &mut Core,
        (chain, number): (ChainId, u32),
        (amount, on_credit): (Amount, bool),
        time: TimeMs,
    ) -> bool {
        let merchant = self.merchants.row(number);
        if self.grantable(core, chain, number, amount) == amount
            || merchant.status == AccountStatus::Frozen
            || core.compliance.restrictions.of(merchant.id).is_some_and(|it| it.is_blocked)
        {
            return false;
        }
        let Some(place) = core.open_recall(merchant.id) else { return false };
        if core.recalls.get().open[place].claims.iter().any(|it| it.chain == chain) {
            return false;
        }
        core.announce_float(merchant);
        // A chain that gets its first slots later has no income from before this claim.
        let used = core.active_chains().into_iter().filter(|it| !core.is_unused(*it));
        let awaited = used.map(|chain| {
            let sequence = core.channels.outbox(chain).map_or(0, Outbox::sent_sequence);
            Awaited { chain, sequence, epoch: None }
        });
        let awaited = awaited.collect();
        let recall = &mut core.recalls.change().open[place];
        recall.awaited = awaited;
        recall.claims.push(Claim { chain, amount, until: time.plus_ms(RECALL_MS), on_credit });
        true
    }

    /// Runs after the deliveries of every block, so claims come before its withdrawals.
    pub(crate) fn serve_claims(&mut self, core: &mut Core, block: &mut Block) {
        while let Some(gone) = core.recalls.get().marked.iter().position(|it| !core.is_active(it.0))
        {
            core.recalls.change().marked.remove(gone);
        }
        let mut place = 0;
        while let Some(mut recall) = core.recalls.get().open.get(place).cloned()
            && let Some(number) = self.merchants.find(recall.account)
        {
            self.answer_claims(core, block, number, &mut recall);
            recall.held_until = recall.held_until.filter(|until| block.time < *until);
            let is_over = recall.claims.is_empty() && recall.held_until.is_none();
            if is_over && core.check_room_to_announce().is_ok() {
                core.recalls.change().open.remove(place);
                core.announce_float(self.merchants.row(number));
                continue;
            }
            if core.recalls.get().open[place] != recall {
                core.recalls.change().open[place] = recall;
            }
            place += 1;
        }
        self.announce_old_orders(core);
    }

    fn answer_claims(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        number: u32,
        recall: &mut Recall,
    ) {
        recall.claims.retain(|it| core.is_active(it.chain));
        recall.claims.retain(|&Claim { chain, amount, until, on_credit }| {
            let is_answered = core.channels.can_send_reply(chain)
                && (until <= block.time || self.grantable(core, chain, number, amount) == amount);
            if is_answered {
                self.send_fund(core, block, (chain, number), (amount, on_credit));
            }
            !is_answered
        });
        if !recall.claims.is_empty() {
            recall.awaited.retain_mut(|it| core.still_awaits(self.merchants.row(number), it));
        }
        // A grant ends this loop until its money is spent or back. So rivals never split the money.
        let is_home = |it: &Merchant| it.balance() == Balance::from(it.available());
        while let Some(Claim { chain, amount, on_credit, .. }) = recall.claims.first().copied()
            && recall.awaited.is_empty()
            && is_home(self.merchants.row(number))
            && core.channels.can_send_reply(chain)
        {
            recall.claims.remove(0);
            self.send_fund(core, block, (chain, number), (amount, on_credit));
        }
    }

    fn announce_old_orders(&self, core: &mut Core) {
        for _ in 0..OLD_ORDERS_OF_BLOCK_MAX {
            let next = core.recalls.get().old_orders_from;
            let Some(account) = next.filter(|_| core.check_room_to_announce().is_ok()) else {
                return;
            };
            if let Some(merchant) = self.merchants.get(account) {
                core.announce_float(merchant);
            }
            core.recalls.change().old_orders_from = core.compliance.restrictions.next_after(next);
        }
    }
}
