//! Two dealers. The bank's changes pounds and euros, and the other institution's euros and yen.

use tributary_chain::operation::RegistryChange;
use tributary_chain::quote::{DealerKey, Quote, QuoteSide, SignedQuote};
use tributary_chain::terms::{ExchangeRefund, ExchangeTerms};
use tributary_ledger::proof::{BlockProof, ExchangeProof};
use tributary_types::codec::decode_exact;
use tributary_types::{AssetId, PaymentId, Reference};

use super::*;
pub use crate::harness::EUR;

pub const JPY: AssetId = AssetId::new(3);
pub const QUOTE_MS: u64 = 30_000;
/// Each account of a dealer begins with 10,000, and keeps so much on each of the three chains.
pub const FLOAT: u128 = 1_000;

pub struct Desk {
    pub it: Wallets,
    /// The other institution's merchant in euros, and its customers in yen on chains one and two.
    pub bistro: AccountId,
    pub yui: AccountId,
    pub ken: AccountId,
    nonce: u64,
}

pub fn dealer(institution: InstitutionId, asset: AssetId) -> AccountId {
    merchant(institution, &format!("dealer-{asset}"))
}

fn merchant(institution: InstitutionId, name: &str) -> AccountId {
    AccountId::named(AccountClass::Hf, institution, &name.parse().unwrap(), Slot::new(5).unwrap())
}

fn key_of(institution: InstitutionId) -> tributary_types::SigningKey {
    owner_key(if institution == BANK { 21 } else { 22 })
}

pub fn exchanging(quotes: &[SignedQuote], refund: Option<ExchangeRefund>) -> Option<Terms> {
    terms(Purpose::Exchange(Box::new(ExchangeTerms { quotes: quotes.to_vec(), refund })))
}

impl Desk {
    pub fn new() -> Self {
        let mut it = Wallets::new();
        it.world
            .act(HF, Action::Register(RegistryChange::Asset(tributary_testing::asset(JPY, "JPY"))));
        let [yui, ken] =
            [("yui", ONE), ("ken", TWO)].map(|(name, chain)| it.world.user_of(OTHER, name, chain));
        let mut desk = Self { it, bistro: merchant(OTHER, "bistro"), yui, ken, nonce: 0 };
        desk.open(OTHER, "bistro", EUR, 0);
        for (account, chain) in [(yui, ONE), (ken, TWO)] {
            let open = OpenAccount { account, asset: JPY, owner: None };
            assert_eq!(desk.it.world.act_as(chain, OTHER, Action::OpenAccount(open)), Committed);
        }
        for (institution, assets) in [(BANK, [GBP, EUR]), (OTHER, [EUR, JPY])] {
            assets.into_iter().for_each(|asset| {
                desk.open(institution, &format!("dealer-{asset}"), asset, 10_000)
            });
            let accounts = assets.map(|asset| dealer(institution, asset)).into();
            let change = DealerKey { accounts, key: Some(key_of(institution).public()) };
            assert_eq!(desk.it.change(ComplianceChange::SetDealerKey(change)), Committed);
        }
        desk.it.finish();
        desk
    }

    fn open(&mut self, institution: InstitutionId, name: &str, asset: AssetId, minor: u128) {
        let (world, account) = (&mut self.it.world, merchant(institution, name));
        let open = OpenMerchant {
            account,
            name: name.parse().unwrap(),
            asset,
            float: float(FLOAT, minor.min(100)),
        };
        assert_eq!(world.act_as(HF, institution, Action::OpenMerchant(open)), Committed);
        let issue = world.payment(
            PaymentKind::Issue,
            AccountId::issuer(institution, asset, HF),
            account,
            minor,
        );
        world.send_as(institution, HF, &Payment { asset, ..issue }, &None);
        world.relay();
    }

    /// Through these amounts. The bank's dealer changes pounds, and the other one yen.
    pub fn path(
        &mut self,
        payer: AccountId,
        payee: AccountId,
        amounts: &[(u128, AssetId)],
    ) -> Vec<SignedQuote> {
        let quotes = amounts.windows(2).map(|pair| {
            let institution = if pair.iter().any(|it| it.1 == GBP) { BANK } else { OTHER };
            let side = |(minor, asset)| QuoteSide {
                account: dealer(institution, asset),
                asset,
                amount: amount(minor),
            };
            self.nonce += 1;
            let expires = self.it.world.now.plus_ms(QUOTE_MS);
            self.sign(Quote {
                nonce: self.nonce,
                payer,
                payee,
                takes: side(pair[0]),
                gives: side(pair[1]),
                expires,
            })
        });
        quotes.collect()
    }

    pub fn sign(&self, quote: Quote) -> SignedQuote {
        quote.signed(&self.it.world.genesis.hash(), &key_of(quote.gives.account.institution()))
    }

    /// Ann's 100 pounds become 120 euros.
    pub fn for_bistro(&mut self) -> Vec<SignedQuote> {
        self.path(self.it.ann, self.bistro, &[(100, GBP), (120, EUR)])
    }

    /// They become 200 yen after that.
    pub fn for_customer(&mut self, payee: AccountId) -> Vec<SignedQuote> {
        self.path(self.it.ann, payee, &[(100, GBP), (120, EUR), (200, JPY)])
    }

    /// Under a new id.
    pub fn record(&mut self, terms: &Option<Terms>) -> Payment {
        let exchange = terms.as_ref().unwrap().purpose.exchange().unwrap();
        exchange.submitted(self.it.world.id(), Reference::default()).unwrap()
    }

    /// Sends it as the institution of its first payer. Repeats while the chain asks a former owner about the id.
    pub fn send(&mut self, record: &Payment, terms: &Option<Terms>) -> Receipt {
        let (payer, payee) = terms.as_ref().unwrap().parties(record);
        let chain = self.it.home(if payer.is_user() { payer } else { payee });
        let first = self.it.world.send_as(payer.institution(), chain, record, terms);
        if first.code != Moved {
            return first;
        }
        self.it.world.relay();
        self.it.world.send_as(payer.institution(), chain, record, terms)
    }

    pub fn pay_with(&mut self, terms: &Option<Terms>) -> Receipt {
        let record = self.record(terms);
        let receipt = self.send(&record, terms);
        self.it.world.books();
        receipt
    }

    pub fn pay(&mut self, quotes: &[SignedQuote]) -> OutcomeCode {
        self.pay_with(&exchanging(quotes, None)).code
    }

    /// Of the exchange in the last block of chain one.
    pub fn proof(&self, id: PaymentId) -> ExchangeProof {
        let world = &self.it.world;
        let (body, executed) =
            (decode_exact(world.bodies[&ONE].last().unwrap()).unwrap(), &world.last[&ONE]);
        let (header, certificate) = (executed.header.clone(), world.certificate(ONE));
        let block = BlockProof { header, descendants: Vec::new(), certificate, shape: None };
        let proof = ExchangeProof::from_block(block, &body, &executed.outcomes, id).unwrap();
        proof.verify(&world.genesis).unwrap();
        proof
    }

    /// What the dealers have gained, in the order of a path from pounds to yen. The books must balance.
    pub fn gains(&mut self) -> [i128; 4] {
        self.it.world.relay();
        self.it.finish();
        [(BANK, GBP), (BANK, EUR), (OTHER, EUR), (OTHER, JPY)].map(|(institution, asset)| {
            let merchant = self.it.world.ledger(HF).merchant(&dealer(institution, asset)).unwrap();
            merchant.balance.to_signed().unwrap() - 10_000
        })
    }
}
