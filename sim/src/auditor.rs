//! An auditor who trusts nothing but the genesis file.
//!
//! Receipts, accounts, route tables and books are published as JSON. What a chain certified must
//! survive the conversion to JSON and back, and must verify with the genesis alone. A changed text
//! must not verify.

mod forgeries;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tributary_chain::certificate::DESCENDANTS_MAX;
use tributary_chain::{Body, Certificate, Header};
use tributary_ledger::outcome::Subject;
use tributary_ledger::{
    BlockOutcomes, BooksReport, Genesis, Ledger, OutcomeProof, ProofError, RoutesProof, ShapeProof,
    StateProof, check_books,
};
use tributary_replica::ExecutedBlock;
use tributary_routing::{RouteTable, placement};
use tributary_types::codec::{Encode, decode_exact};
use tributary_types::payment::Payment;
use tributary_types::{AccountId, BlockHeight, ChainId, Receipt};

use self::forgeries::{changed, forged_books};
use crate::cluster::Cluster;
use crate::faults::mistakes;
use crate::runtime::prng::Prng;
use crate::workload::{every_merchant, every_user};

/// Audits are rare, because JSON and signatures take time.
const BLOCKS_BETWEEN_AUDITS: u64 = 32;
/// Number of changed texts that are tried for each proof.
const CHANGES: usize = 4;

pub struct Auditor {
    /// As read back from JSON.
    genesis: Genesis,
    accounts: Vec<AccountId>,
    prng: Prng,
    /// A block of each chain that is due for an audit, with the headers after it.
    blocks: BTreeMap<ChainId, (ExecutedBlock, Vec<Header>)>,
    /// The newest books of each chain.
    books: BTreeMap<ChainId, BooksReport>,
    older: Option<BooksReport>,
    /// Proves the added chains.
    pub shape: Option<Box<ShapeProof>>,
}

/// A proof that can be written as text.
trait JsonProof: Sized + PartialEq {
    fn write(&self) -> Result<String, ProofError>;
    fn read(text: &str) -> Result<Self, ProofError>;
    fn holds(&self, genesis: &Genesis) -> Result<(), ProofError>;
}

impl Auditor {
    /// Reads the genesis from JSON. Fails if it has changed, or if a genesis with a mistake is
    /// accepted.
    pub fn new(cluster: &Cluster, prng: &Prng) -> Result<Self, String> {
        let mut prng = prng.fork("auditor");
        let genesis = read_back(&cluster.genesis)?;
        if genesis.hash() != cluster.hash {
            return Err("the genesis file is of another cluster".to_owned());
        }
        let (mistake, wrong) = mistakes::in_genesis(&genesis, &mut prng);
        if wrong.validate().is_ok() {
            return Err(format!("a genesis with {mistake} is accepted"));
        }
        let (mistake, rules) = mistakes::in_placement(&mut prng);
        if placement::validate(&rules).is_ok() {
            return Err(format!("a placement with {mistake} is accepted"));
        }
        let file = serde_json::to_string(&genesis).map_err(|error| error.to_string())?;
        for _ in 0..CHANGES {
            let other: Option<Genesis> = serde_json::from_str(&changed(&file, &mut prng)).ok();
            if other.is_some_and(|other| other != genesis && other.hash() == genesis.hash()) {
                return Err("two geneses have one hash".to_owned());
            }
        }
        let users = every_user(&cluster.genesis.routes).into_iter().map(|(_, account)| account);
        let accounts = users.chain(every_merchant()).collect();
        Ok(Self {
            genesis,
            accounts,
            prng,
            blocks: BTreeMap::new(),
            books: BTreeMap::new(),
            older: None,
            shape: None,
        })
    }

    pub fn executed(&mut self, block: &ExecutedBlock) {
        let header = &block.header;
        match self.blocks.entry(header.chain) {
            Entry::Occupied(mut due) if due.get().1.len() < DESCENDANTS_MAX => {
                due.get_mut().1.push(header.clone());
            }
            due => {
                if is_due(header.height) {
                    due.insert_entry((block.clone(), Vec::new()));
                }
            }
        }
    }

    /// A header is certified; `ledger` may be further.
    pub fn certified(
        &mut self,
        header: &Header,
        certificate: &Certificate,
        ledger: &Ledger,
    ) -> Result<(), String> {
        let shows = |(block, after): &(ExecutedBlock, Vec<Header>)| {
            block.header == *header || after.contains(header)
        };
        if !self.blocks.get(&header.chain).is_some_and(shows) || ledger.header() != header {
            return Ok(());
        }
        let place = format!("chain {} height {}", header.chain, header.height);
        let due = self.blocks.remove(&header.chain);
        let audited = due.map_or(Ok(()), |(block, mut after)| {
            after.retain(|descendant| descendant.height <= header.height);
            self.outcome(&block, &after, certificate)
        });
        let audited = audited.and_then(|()| self.account(header, certificate, ledger));
        let audited = audited.and_then(|()| self.routes(header, certificate, ledger));
        audited.and_then(|()| self.books(ledger)).map_err(|text| format!("{place}: {text}"))
    }

    /// Audits a random outcome of the block, as stored in the archive. `certificate` is for the
    /// last header in `after`, or for the block's own.
    fn outcome(
        &mut self,
        block: &ExecutedBlock,
        after: &[Header],
        certificate: &Certificate,
    ) -> Result<(), String> {
        let stored = block.outcomes.to_bytes();
        let outcomes: BlockOutcomes = decode_exact(&stored).map_err(|error| error.to_string())?;
        let body: Body = decode_exact(&block.body).map_err(|error| error.to_string())?;
        let index = u32::try_from(self.prng.index(outcomes.len())).unwrap_or(0);
        for message in body.deliveries.iter().flat_map(|delivery| &delivery.messages) {
            read_back(message)?;
        }
        if let Some((Subject::Payment(record), receipt)) = outcomes.get(&body, index)
            && let Ok(payment) = record.parse()
        {
            check_line(&payment, receipt)?;
        }
        let shape = self.shape_for(&block.header);
        let prove = |index| {
            let (header, after) = (block.header.clone(), after.to_vec());
            let votes = certificate.clone();
            let proof = OutcomeProof::from_block(header, after, votes, &body, &outcomes, index)?;
            Some(OutcomeProof { shape: shape.clone(), ..proof })
        };
        // A payment that occurs twice in a block is refused twice with equal receipts, so both
        // proofs hold.
        let is_true = |other: &OutcomeProof| {
            let index = u32::try_from(other.path.index).unwrap_or(u32::MAX);
            prove(index).is_some_and(|proof| proof == *other)
        };
        match prove(index) {
            Some(proof) if proof.receipt.replay => match proof.holds(&self.genesis) {
                Err(ProofError::Replay { first }) if proof.receipt.first() == Some(first) => Ok(()),
                other => Err(format!("a replay as a proof: {other:?}")),
            },
            // A malformed record has no fields to show.
            Some(proof) if proof.write().is_ok() => self.check_proof(&proof, is_true),
            Some(proof) => proof.holds(&self.genesis).map_err(|error| error.to_string()),
            None if outcomes.is_empty() => Ok(()),
            None => Err(format!("outcome {index} of {} has no proof", outcomes.len())),
        }
    }

    /// Audits a random account, proxy or merchant, and its history.
    fn account(
        &mut self,
        header: &Header,
        certificate: &Certificate,
        ledger: &Ledger,
    ) -> Result<(), String> {
        let first = self.prng.index(self.accounts.len());
        let mut turn = self.accounts.iter().cycle().skip(first).take(self.accounts.len());
        let found = turn.find_map(|account| {
            let parts = ledger.prove_account(account).or_else(|| ledger.prove_proxy(account));
            Some((*account, parts.or_else(|| ledger.prove_merchant(account))?))
        });
        let Some((account, parts)) = found else { return Ok(()) };
        let account_view = ledger.account(&account).map(|view| read_back(&view)).transpose()?;
        let proxy = ledger.proxy(&account).map(|view| read_back(&view)).transpose()?;
        let merchant = ledger.merchant(&account).map(|view| read_back(&view)).transpose()?;
        let last = account_view.map(|view| view.last).or(proxy.map(|view| view.last));
        let last = last.or(merchant.map(|view| view.last));
        if last != Some(ledger.last_position(&account)) {
            return Err(format!("the history of {account} ends at {last:?}"));
        }
        let proof = parts.certified(header.clone(), Vec::new(), certificate.clone());
        self.check_proof(&StateProof { shape: self.shape_for(header), ..proof }, |_| false)
    }

    fn shape_for(&self, header: &Header) -> Option<Box<ShapeProof>> {
        self.shape.clone().filter(|_| self.genesis.chain(header.chain).is_none())
    }

    /// Audits the route table. A forged or older table must not replace it.
    fn routes(
        &mut self,
        header: &Header,
        certificate: &Certificate,
        ledger: &Ledger,
    ) -> Result<(), String> {
        let Some(parts) = ledger.prove_routes() else { return Ok(()) };
        let proof = parts.certified(header.clone(), Vec::new(), certificate.clone());
        self.check_proof(&proof, |_| false)?;
        let genesis = &self.genesis;
        let known =
            proof.verify_after(genesis, &genesis.routes).map_err(|error| error.to_string())?;
        let mut chains = known.user_chains();
        chains.reverse();
        let table = |version| RouteTable::even(version, &chains, self.genesis.hf_chain()).ok();
        let newer = table(known.version() + 1);
        let others = [newer.clone(), table(known.version()).filter(|other| other != known)];
        for other in others.iter().flatten() {
            if proof.verify_after(genesis, other).is_ok() {
                return Err(format!("version {} gives way to an older table", other.version()));
            }
        }
        let elsewhere = Header { chain: ChainId::new(0), ..header.clone() };
        let of_another = RoutesProof { header: elsewhere, ..proof.clone() };
        let shown = newer.map(|routes| RoutesProof { routes, ..proof });
        if shown.iter().chain([&of_another]).any(|proof| proof.verify(genesis).is_ok()) {
            return Err("a route table verifies that was never certified".to_owned());
        }
        Ok(())
    }

    /// Audits the books of all chains. Forged books must not balance.
    fn books(&mut self, ledger: &Ledger) -> Result<(), String> {
        let report = read_back(&ledger.books())?;
        if let Some(before) = self.books.insert(report.chain, report) {
            self.older = Some(before);
        }
        let reports: Vec<_> = self.books.values().cloned().collect();
        if let Ok(summary) = check_books(&reports) {
            read_back(&summary)?;
            let older = self.older.clone();
            let (what, forged) = forged_books(reports, older, &mut self.prng);
            // Older books may be equal to the current ones.
            if check_books(&forged).is_ok() && what != "an older report" {
                return Err(format!("books with {what} balance"));
            }
        }
        Ok(())
    }

    /// Checks that a proof survives its conversion to text and verifies, and that no changed text
    /// verifies unless `is_true`.
    fn check_proof<P: JsonProof>(
        &mut self,
        proof: &P,
        is_true: impl Fn(&P) -> bool,
    ) -> Result<(), String> {
        let text = proof.write().map_err(|error| error.to_string())?;
        let read = P::read(&text).map_err(|error| error.to_string())?;
        if read != *proof {
            return Err(format!("reads back as something else: {text}"));
        }
        read.holds(&self.genesis).map_err(|error| error.to_string())?;
        for _ in 0..CHANGES {
            let changed = changed(&text, &mut self.prng);
            if changed == text {
                continue;
            }
            let holds = |proof: &P| proof.holds(&self.genesis).is_ok() && !is_true(proof);
            if P::read(&changed).is_ok_and(|proof| holds(&proof)) {
                return Err(format!("a changed text verifies: {changed}instead of: {text}"));
            }
        }
        Ok(())
    }
}

impl JsonProof for StateProof {
    fn write(&self) -> Result<String, ProofError> {
        self.to_json()
    }
    fn read(text: &str) -> Result<Self, ProofError> {
        Self::from_json(text)
    }
    fn holds(&self, genesis: &Genesis) -> Result<(), ProofError> {
        self.verify(genesis)
    }
}

impl JsonProof for OutcomeProof {
    fn write(&self) -> Result<String, ProofError> {
        self.to_json()
    }
    fn read(text: &str) -> Result<Self, ProofError> {
        Self::from_json(text)
    }
    fn holds(&self, genesis: &Genesis) -> Result<(), ProofError> {
        self.verify(genesis)
    }
}

impl JsonProof for RoutesProof {
    fn write(&self) -> Result<String, ProofError> {
        self.to_json()
    }
    fn read(text: &str) -> Result<Self, ProofError> {
        Self::from_json(text)
    }
    fn holds(&self, genesis: &Genesis) -> Result<(), ProofError> {
        self.verify(genesis).map(|_| ())
    }
}

const fn is_due(height: BlockHeight) -> bool {
    height.get().is_multiple_of(BLOCKS_BETWEEN_AUDITS)
}

/// Converts a value to JSON and back.
fn read_back<T: Serialize + DeserializeOwned + PartialEq>(value: &T) -> Result<T, String> {
    let text = serde_json::to_string_pretty(value).map_err(|error| error.to_string())?;
    let read: T = serde_json::from_str(&text).map_err(|error| format!("{error}: {text}"))?;
    if read == *value { Ok(read) } else { Err(format!("reads back as something else: {text}")) }
}

/// A payment must survive its conversion to a line of a payment list, as front-ends import and
/// print them.
fn check_line(payment: &Payment, receipt: &Receipt) -> Result<(), String> {
    let Payment { id, debit, credit, amount, asset, reference, .. } = payment;
    let (sponsor, code) = (debit.institution(), receipt.code);
    let line = format!("{id},{sponsor},{debit},{credit},{amount},{asset},{code},{reference}");
    let fields: Vec<&str> = line.splitn(8, ',').collect();
    let [f_id, f_sponsor, f_debit, f_credit, f_amount, f_asset, f_code, _] = fields[..] else {
        return Err(format!("a line with too few fields: {line}"));
    };
    let is_same = f_id.parse() == Ok(*id)
        && f_sponsor.parse() == Ok(sponsor)
        && f_debit.parse() == Ok(*debit)
        && f_credit.parse() == Ok(*credit)
        && f_amount.parse() == Ok(*amount)
        && f_asset.parse() == Ok(*asset)
        && f_code == code.as_str();
    if is_same { Ok(()) } else { Err(format!("reads back as something else: {line}")) }
}
