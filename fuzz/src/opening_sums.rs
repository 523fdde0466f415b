//! The file of `clearing opening`. Sums that are accepted give positions that add up to zero.

use serde_json::json;
use tributary_client::{Balance, InstitutionId, Uncounted};

use crate::samples::WORLD;

pub(crate) fn check(bytes: &[u8]) {
    let Ok(sums) = serde_json::from_slice::<Uncounted>(bytes) else { return };
    let joined = sums.join(&[], &[1, 2, 3].map(InstitutionId::new));
    let Ok(opening) = joined.and_then(|it| it.opening(&WORLD.genesis.assets)) else { return };
    for (_, lines) in opening.assets {
        let positions = lines.iter().map(|it| Balance::of(it.received, it.paid));
        assert!(positions.fold(Balance::default(), Balance::plus).is_zero(), "{lines:?}");
    }
}

pub(crate) fn samples() -> Vec<Vec<u8>> {
    let sum = |payer: u32| json!({ "asset": 1, "payer": payer, "payee": 3, "amount": "250" });
    let (cluster, sums) = (WORLD.genesis.hash(), [sum(1), sum(2)]);
    let file = json!({ "cluster": cluster, "reader": null, "chains": [[1, 7]], "sums": sums });
    vec![file.to_string().into_bytes()]
}
