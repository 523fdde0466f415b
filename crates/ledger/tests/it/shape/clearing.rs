//! Positions and cover. The bank's customers pay the other institution, which is also the agent.

mod shares;
mod shortcut;
mod windows;

use tributary_chain::clearing::WirePurpose::*;
use tributary_chain::clearing::{
    AgentOrder, AgentStep, Backing, ClearingChange, Opening, OpeningPosition, Wire, WirePurpose,
};
use tributary_chain::operation::OpenMerchant;
use tributary_chain::terms::Leg;
use tributary_ledger::Balance;
use tributary_ledger::clearing::{ChainPosition, ClearingAnswer, ClearingQuery, Scheme, Viewer};
use tributary_testing::asset;
use tributary_types::AssetId;

use super::*;

struct Banks {
    world: World,
    /// The bank's customers on chains one and two, each with 1,000,000.
    ann: AccountId,
    ben: AccountId,
    /// The other's customer on chain two, and its merchant.
    zoe: AccountId,
    cafe: AccountId,
}

fn holding() -> Option<Terms> {
    terms(Purpose::Hold { duration_ms: DAY_MS })
}

fn wire(key: &str, member: InstitutionId, purpose: WirePurpose) -> Wire {
    Wire { key: key.parse().unwrap(), member, purpose, is_lost: false }
}

impl Banks {
    fn under_rules(version: u64) -> Self {
        let mut world = World::new(3);
        world.chains().into_iter().for_each(|chain| world.upgrade(chain, version));
        let (ann, ben) = (world.open("ann", ONE, 1_000_000), world.open("ben", TWO, 1_000_000));
        let (zoe, name) = (world.user_of(OTHER, "zoe", TWO), "cafe".parse().unwrap());
        let cafe = AccountId::named(AccountClass::Hf, OTHER, &name, Slot::new(5).unwrap());
        world.act_as(
            TWO,
            OTHER,
            Action::OpenAccount(OpenAccount { account: zoe, asset: GBP, owner: None }),
        );
        world.act_as(
            HF,
            OTHER,
            Action::OpenMerchant(OpenMerchant {
                account: cafe,
                name,
                asset: GBP,
                float: float(0, 0),
            }),
        );
        world.relay();
        Self { world, ann, ben, zoe, cafe }
    }

    /// The other institution has no cover.
    fn with_cover(cover: u128) -> Self {
        let mut it = Self::under_rules(8);
        assert_eq!(
            [it.name_agent(), it.enforce(), it.confirm("first", BANK, AddCover(amount(cover)))],
            [Committed; 3]
        );
        it
    }

    fn decide(&mut self, change: ClearingChange) -> OutcomeCode {
        let code = self.world.act(HF, Action::ChangeClearing(Box::new(change)));
        self.world.settle();
        code
    }

    fn name_agent(&mut self) -> OutcomeCode {
        self.decide(ClearingChange::SetBacking((asset(GBP, "GBP"), Backing::Agent(OTHER))))
    }

    fn enforce(&mut self) -> OutcomeCode {
        self.decide(ClearingChange::Enforce(asset(GBP, "GBP")))
    }

    fn try_step(&mut self, sender: InstitutionId, step: AgentStep) -> OutcomeCode {
        self.world.act_as(HF, sender, Action::Clear(Box::new(AgentOrder { asset: GBP, step })))
    }

    /// Repeats once, as a client does.
    fn step(&mut self, step: AgentStep) -> OutcomeCode {
        let first = self.try_step(OTHER, step.clone());
        self.world.relay();
        if first == NoHeadroom { self.try_step(OTHER, step) } else { first }
    }

    fn confirm(&mut self, key: &str, member: InstitutionId, purpose: WirePurpose) -> OutcomeCode {
        self.step(AgentStep::Confirm(wire(key, member, purpose)))
    }

    fn payment(&mut self, from: AccountId, to: AccountId, minor: u128) -> Payment {
        self.world.payment(PaymentKind::between(from, to), from, to, minor)
    }

    /// Repeats once under the same id, as a client does.
    fn send(&mut self, chain: ChainId, payment: &Payment, terms: &Option<Terms>) -> OutcomeCode {
        let first = self.world.send_as(payment.debit.institution(), chain, payment, terms).code;
        if first != NoHeadroom {
            return first;
        }
        self.world.relay();
        self.world.send_as(payment.debit.institution(), chain, payment, terms).code
    }

    fn pay(&mut self, chain: ChainId, from: AccountId, to: AccountId, minor: u128) -> OutcomeCode {
        let payment = self.payment(from, to, minor);
        self.send(chain, &payment, &None)
    }

    fn on(&self, chain: ChainId, member: InstitutionId) -> ChainPosition {
        *self
            .world
            .ledger(chain)
            .positions(Viewer::Auditor, GBP)
            .positions
            .iter()
            .find(|it| it.institution == member)
            .unwrap()
    }

    fn sum(&self, member: InstitutionId, part: fn(ChainPosition) -> Balance) -> i128 {
        self.world
            .chains()
            .into_iter()
            .map(|chain| part(self.on(chain, member)).to_signed().unwrap())
            .sum()
    }

    /// Position and headroom once all is quiet, and after a restart of every chain.
    fn standing(&mut self, member: InstitutionId) -> (i128, i128) {
        self.world.settle();
        self.world.settle();
        self.world.chains().into_iter().for_each(|chain| self.world.restart(chain));
        let (position, headroom) =
            (self.sum(member, |it| it.position()), self.sum(member, |it| it.share));
        assert_eq!(
            self.sum(member, |it| it.cover) + position,
            headroom + self.sum(member, |it| it.reserved)
        );
        (position, headroom)
    }

    fn scheme(&self, asset: AssetId) -> Scheme {
        self.world.ledger(HF).prove_clearing(Viewer::Public, asset, None).unwrap().scheme
    }
}

#[test]
fn every_way_to_pay_another_institution_ends_at_the_cover() {
    for way in 0..8 {
        let mut it = Banks::with_cover(1_000);
        let (Banks { ann, ben, zoe, cafe, .. }, shop) = (&it, it.world.merchant("shop"));
        let (chain, from, to) = [
            (ONE, *ann, *cafe),
            (ONE, *ann, *zoe),
            (TWO, *ben, *zoe),
            (TWO, it.world.issuer(TWO), *zoe),
            (TWO, *ben, AccountId::issuer(OTHER, GBP, TWO)),
            (TWO, shop, *zoe),
            (HF, shop, *cafe),
            (HF, it.world.issuer(HF), *cafe),
        ][way];
        it.world.open_merchant("shop", float(0, 0));
        it.world.fund_merchant(shop, 5_000);
        assert_eq!(it.pay(chain, from, to, 1_001), NoHeadroom, "{way}");
        let all = it.payment(from, to, 1_000);
        assert!(!it.send(chain, &all, &keyed("k")).is_refused(), "{way}");
        assert_eq!(
            [it.pay(chain, from, to, 1), it.pay(ONE, it.ann, shop, 5_000)],
            [NoHeadroom, Committed],
            "{way}"
        );
        assert_eq!([it.standing(BANK), it.standing(OTHER)], [(-1_000, 0), (1_000, 1_000)], "{way}");
    }
}

#[test]
fn a_split_takes_headroom_for_its_legs_to_others_and_what_fails_later_gives_it_back() {
    let mut it = Banks::with_cover(1_000);
    let (shop, poor) =
        (it.world.open_merchant("shop", float(0, 0)), it.world.open_merchant("poor", float(0, 0)));
    for (minor, code) in [(1_001, NoHeadroom), (400, Committed)] {
        let (first, legs) = (
            it.payment(it.ann, shop, 9_000),
            vec![Leg { merchant: it.cafe, amount: amount(minor) }],
        );
        assert_eq!(it.send(ONE, &first, &terms(Purpose::Split(legs))), code);
    }
    assert_eq!(it.world.balance(ONE, it.ann), "990600");
    assert_eq!(it.pay(ONE, it.ann, it.world.user_of(OTHER, "missing", TWO), 500), InTransit);
    assert_eq!(it.standing(BANK), (-400, 600));
    assert_eq!(it.pay(TWO, poor, it.zoe, 600), AwaitingFunds);
    assert_eq!(it.standing(BANK), (-400, 600));
}

#[test]
fn a_hold_keeps_its_headroom_on_a_new_chain_until_it_is_captured_or_over() {
    let mut it = Banks::with_cover(1_000);
    let hold = it.payment(it.ann, it.cafe, 1_000);
    assert_eq!(it.send(ONE, &hold, &holding()), Held);
    it.world.order(adding(NEW));
    it.world.start(NEW);
    it.world.relay();
    it.world.move_slots(slots(0, 0, NEW));
    assert_eq!(it.standing(BANK), (0, 0));
    assert_eq!(
        [it.pay(TWO, it.ben, it.cafe, 1), it.confirm("back", BANK, RemoveCover(amount(1)))],
        [NoHeadroom; 2]
    );
    it.world.advance(600_000);
    let capture = it.payment(it.ann, it.cafe, 700);
    assert_eq!(
        it.world.send_as(OTHER, NEW, &capture, &terms(Purpose::Capture(hold.id))).code,
        Committed
    );
    assert_eq!(it.standing(BANK), (-700, 0));
    for _ in 0..24 {
        it.world.advance(DAY_MS / 24);
        it.world.settle();
    }
    assert_eq!(it.standing(BANK), (-700, 300));
}

#[test]
fn no_payment_overtakes_one_of_its_payer_that_lacks_headroom() {
    let mut it = Banks::with_cover(1_000);
    let [amy, abe] = ["amy", "abe"].map(|name| it.world.open(name, ONE, 1));
    let items = [(it.ann, it.cafe, 900), (it.ann, amy, 50), (amy, it.cafe, 50), (abe, it.cafe, 1)];
    let items = items.map(|(from, to, minor)| Item::Pay((&it.payment(from, to, minor)).into()));
    let said: Vec<_> = it
        .world
        .submit(ONE, &items)
        .iter()
        .map(|it| (it.code, it.detail() == Detail::BehindAnother))
        .collect();
    assert_eq!(
        said,
        [(NoHeadroom, false), (NoHeadroom, true), (NoHeadroom, true), (Committed, false)]
    );
    it.world.relay();
    assert!(it.world.submit(ONE, &items).iter().all(|it| it.code == Committed));
    assert_eq!(it.standing(BANK), (-951, 49));
}

#[test]
fn an_older_asset_is_enforced_once_its_cover_meets_the_opening_and_all_holds() {
    let mut it = Banks::under_rules(7);
    let hold = it.payment(it.ann, it.cafe, 30);
    assert_eq!(
        [it.pay(ONE, it.ann, it.cafe, 500), it.send(ONE, &hold, &holding())],
        [Committed, Held]
    );
    assert_eq!(it.pay(ONE, it.ann, it.zoe, 4), InTransit);
    [HF, ONE, TWO].into_iter().for_each(|chain| it.world.upgrade(chain, 8));
    it.world.relay();
    it.world.move_slots(slots(0, 0, THREE));
    assert_eq!(
        [it.name_agent(), it.pay(TWO, it.ben, it.cafe, 60), it.enforce()],
        [Committed, Committed, StatusConflict]
    );
    assert_eq!(it.standing(BANK), (-64, -94));

    let chains = [ONE, TWO].map(|chain| (chain, it.world.ledger(chain).rules().since)).to_vec();
    for (received, code) in [(499, Malformed), (500, Committed), (500, RegistryConflict)] {
        let line = |institution, paid, received| OpeningPosition {
            institution,
            paid: amount(paid),
            received: amount(received),
        };
        let assets = vec![(asset(GBP, "GBP"), vec![line(BANK, 500, 0), line(OTHER, 0, received)])];
        assert_eq!(
            it.decide(ClearingChange::EnterOpening(Opening { chains: chains.clone(), assets })),
            code
        );
    }
    for (key, cover, code) in [("a", 593, InsufficientFunds), ("b", 1, Committed)] {
        assert_eq!(
            [it.confirm(key, BANK, AddCover(amount(cover))), it.enforce()],
            [Committed, code]
        );
    }
    assert_eq!((it.pay(TWO, it.ben, it.cafe, 1), it.standing(BANK)), (NoHeadroom, (-564, 0)));
    assert!(it.scheme(GBP).covered_since.is_some());
    assert_eq!(it.close(1), [-564, 564]);
}

#[test]
fn a_first_debt_in_the_block_that_enforces_keeps_the_asset_uncovered() {
    let mut it = Banks::under_rules(8);
    let shop = it.world.open_merchant("shop", float(0, 0));
    assert_eq!([it.pay(ONE, it.ann, shop, 90), it.name_agent()], [Committed; 2]);
    it.world.settle();
    let enforce = Action::ChangeClearing(Box::new(ClearingChange::Enforce(asset(GBP, "GBP"))));
    let items =
        [Item::Pay((&it.payment(shop, it.cafe, 50)).into()), Item::Do(it.world.operation(enforce))];
    let batches = items.map(|item| it.world.batch(HF, BANK, &[item])).to_vec();
    let receipts = it.world.block(HF, batches, Vec::new()).outcomes.receipts;
    assert_eq!([receipts[0].code, receipts[1].code], [Committed; 2]);
    assert_eq!((it.standing(BANK), it.scheme(GBP).covered_since), ((-50, -50), None));
    assert_eq!(it.pay(HF, shop, it.cafe, 1), NoHeadroom);
    assert_eq!(it.confirm("a", BANK, AddCover(amount(50))), Committed);
    assert!(it.standing(BANK) == (-50, 0) && it.scheme(GBP).covered_since.is_some());
}

#[test]
fn only_the_issuer_issues_and_redeems_and_never_beyond_the_supply() {
    let (mut it, tea) = (Banks::under_rules(8), asset(AssetId::new(3), "X-TEA"));
    let backing = |supply| (tea.clone(), Backing::Issuer((BANK, amount(supply))));
    assert_eq!(
        it.decide(ClearingChange::AddAsset((asset(GBP, "GBP"), backing(1).1))),
        RegistryConflict
    );
    assert_eq!(it.decide(ClearingChange::AddAsset(backing(100))), Committed);
    let [own, other] = [(BANK, ONE), (OTHER, TWO)].map(|(sponsor, chain)| {
        let account = it.world.user_of(sponsor, "tea", chain);
        it.world.act_as(
            chain,
            sponsor,
            Action::OpenAccount(OpenAccount { account, asset: tea.id, owner: None }),
        );
        account
    });
    let issuer = |institution, chain| AccountId::issuer(institution, tea.id, chain);
    for (chain, from, to, minor, code) in [
        (TWO, issuer(OTHER, TWO), other, 1, Unauthorized),
        (ONE, issuer(BANK, ONE), own, 90, Committed),
        (TWO, issuer(BANK, TWO), other, 11, NoHeadroom),
        (TWO, issuer(BANK, TWO), other, 10, Committed),
        (ONE, own, other, 50, InTransit),
        (TWO, other, issuer(OTHER, TWO), 20, Unauthorized),
        (TWO, other, issuer(BANK, TWO), 20, Committed),
        (ONE, issuer(BANK, ONE), own, 21, NoHeadroom),
        (ONE, issuer(BANK, ONE), own, 15, Committed),
    ] {
        let payment = Payment { asset: tea.id, ..it.payment(from, to, minor) };
        assert_eq!(it.send(chain, &payment, &None), code, "{payment:?}");
        it.world.settle();
    }
    assert_eq!((it.scheme(tea.id).issued, it.scheme(tea.id).redeemed), (amount(115), amount(20)));
    let lowered =
        [94, 94, 95, 95].map(|supply| it.decide(ClearingChange::SetBacking(backing(supply))));
    assert_eq!([lowered[1], lowered[3]], [NoHeadroom, Committed]);
}
