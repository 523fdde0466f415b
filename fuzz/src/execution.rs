//! Execution of any body. It cannot fail, and it is deterministic. Afterwards all invariants hold
//! and the books of all chains balance.
//!
//! Hosts put only signed batches into a body. Here batches are not checked first, because a lying
//! leader could put anything into a block. It may have an institution's key too, so each body runs
//! again with valid signatures.

use tributary_chain::{Batch, Body};
use tributary_ledger::check_books;
use tributary_types::codec::decode_exact;
use tributary_types::{ChainId, Decode, Encode, Reader};

use crate::samples::{DOCUMENTS, WORLD, World, bank_key};

pub(crate) fn check(bytes: &[u8]) {
    let mut reader = Reader::new(bytes);
    let Ok(chain) = ChainId::decode(&mut reader) else { return };
    let rest = reader.take(reader.remaining(), "body").unwrap_or_default();
    let Ok(body) = decode_exact::<Body>(rest) else { return };
    execute(&WORLD, chain, &body);
    let (cluster, key) = (WORLD.genesis.hash(), bank_key());
    let batches = body.batches.into_iter().map(|batch| batch.signed(&cluster, &key)).collect();
    execute(&DOCUMENTS, chain, &Body { batches, ..body });
}

fn execute(world: &World, chain: ChainId, body: &Body) {
    let Some(ledger) = world.ledgers.get(&chain) else { return };
    let root = Body::root_of_bytes(&body.to_bytes());
    let mut executed = ledger.clone();
    let result = executed.execute(body, root);
    let items: usize = body.batches.iter().map(Batch::outcome_count).sum();
    assert_eq!(result.outcomes.receipts.len(), items, "one receipt for each item");
    assert_eq!(result.deliveries.len(), body.deliveries.len(), "one result for each delivery");
    executed.validate().expect("every invariant holds after a block");
    let others = world.ledgers.iter().filter(|(other, _)| **other != chain);
    let mut books: Vec<_> = others.map(|(_, ledger)| ledger.books()).collect();
    books.push(executed.books());
    check_books(&books).expect("the books of all chains balance after a block");
    let mut again = ledger.clone();
    assert_eq!(again.execute(body, root).header, result.header, "another result");
}

/// Every block of the samples with its chain, and blocks with the deliveries that are still in
/// transit.
pub(crate) fn samples() -> Vec<Vec<u8>> {
    let sample = |chain: ChainId, body: &Body| [chain.to_bytes(), body.to_bytes()].concat();
    let mut samples: Vec<_> =
        WORLD.blocks.iter().map(|(chain, body, _)| sample(*chain, body)).collect();
    let clocks = WORLD.blocks[0].1.clocks.clone();
    for (to, from) in WORLD.ledgers.keys().flat_map(|to| {
        WORLD.ledgers.keys().filter(move |from| *from != to).map(move |from| (*to, *from))
    }) {
        let deliveries = vec![WORLD.delivery(from, to)];
        let body = Body { clocks: clocks.clone(), deliveries, batches: Vec::new(), step: None };
        samples.push(sample(to, &body));
    }
    let idle = Body { clocks, deliveries: Vec::new(), batches: Vec::new(), step: None };
    samples.extend(WORLD.ledgers.keys().map(|chain| sample(*chain, &idle)));
    samples
}
