//! Reads a ledger's [`Choices`] after a block.

use tributary_chain::Message;
use tributary_chain::policy::release::ReleasedPolicy;
use tributary_ledger::clearing::Viewer;
use tributary_ledger::compliance::Quotas;
use tributary_ledger::sealed::LogId;
use tributary_ledger::shape::{AddedChain, Group, Phase};
use tributary_ledger::{BlockOutcomes, KeptKey, Ledger, RefundedPayment};
use tributary_routing::RouteTable;
use tributary_types::codec::{Decode, DecodeError, Reader, decode_exact};
use tributary_types::{AssetId, Encode as _};

use crate::features::charter::model::Notice;
use crate::features::clearing::model::{Party, Scheme, ShareOrder};
use crate::features::compliance::model::Update;
use crate::model::choices::{Choices, KeyRow, SealedRows, Told};
use crate::model::consortium::Known;
use crate::model::growth::Note;
use crate::model::terms::Refunded;
use crate::model::{Difference, Model};

impl Model {
    /// `ledger` has just executed the block that the model gets next, and has all its sealed pages.
    pub(super) fn choices_of(
        &self,
        ledger: &Ledger,
        outcomes: &BlockOutcomes,
    ) -> Result<Choices, Difference> {
        let (id, height) = (ledger.chain(), ledger.header().height);
        let malformed = |error: DecodeError| {
            Difference::new(id, height, "a message or page", "well-formed", error.to_string())
        };
        let step = ledger.shape().and_then(|it| it.step);
        let ordered = step.filter(|it| it.phase == Phase::Ordered);
        let mut choices = Choices {
            receipts: outcomes.receipts.clone(),
            sent: [].into(),
            routes: ledger.routes().clone(),
            open_moves: ledger
                .shape()
                .iter()
                .flat_map(|it| &it.moves)
                .map(|it| it.number)
                .collect(),
            has_step: step.is_some(),
            in_flight: ordered.map(|it| (it.group.number, it.group.slots)),
            sealed: Vec::new(),
            uncounted: uncounted(ledger),
            paused: ledger.paused_payers().to_vec(),
        };
        let Some(chain) = self.chains.get(&id) else { return Ok(choices) };
        for status in ledger.channel_status() {
            let before = chain.channels.get(&status.peer).map_or(0, |channel| channel.sent);
            if status.sent > before {
                let new = ledger.outgoing(status.peer, before, usize::MAX);
                let new = new.into_iter().flat_map(|it| it.messages).map(|message| {
                    let Message::Shape(bytes) = &message else { return Ok((message, None)) };
                    let told = told(&bytes.0).map_err(malformed)?;
                    Ok((message, Some(told)))
                });
                choices.sent.insert(status.peer, new.collect::<Result<_, Difference>>()?);
            }
        }
        choices.sealed = new_pages(ledger, chain.terms.pages_sealed).map_err(malformed)?;
        Ok(choices)
    }
}

/// By the tag with which a message about the shape begins.
fn told(bytes: &[u8]) -> Result<Told, DecodeError> {
    let mut reader = Reader::new(bytes);
    let reader = &mut reader;
    Ok(match u8::decode(reader)? {
        1 => {
            let added = AddedChain::decode(reader)?;
            Told::Predicted(Note::Chain(added.id, added.validators))
        }
        2 => Told::Order(Note::Limits(Decode::decode(reader)?)),
        3 => Told::Order(Note::Routes(Decode::decode(reader)?)),
        4 => Told::Order(Note::Routes(<(Group, RouteTable)>::decode(reader)?.1)),
        5 => {
            let (group, routes) = <(Group, RouteTable)>::decode(reader)?;
            Told::Order(Note::Give { number: group.number, slots: group.slots, routes })
        }
        7 | 8 => Told::Report(u64::decode(reader)?),
        10 => Told::Accounts,
        11 => Told::Holds,
        12 => Told::Refunded(Vec::decode(reader)?.iter().map(refunded).collect()),
        13 => Told::Keys(Vec::decode(reader)?.iter().map(key_row).collect::<Result<_, _>>()?),
        14 => Told::HandOver,
        15 => Told::Questions(u32::decode(reader)? as usize),
        16 => Told::Answers(u32::decode(reader)? as usize),
        17 => {
            Told::Predicted(Note::TransferMoved(Decode::decode(reader)?, Decode::decode(reader)?))
        }
        18 => Told::Predicted(Note::Placement(Decode::decode(reader)?)),
        19 => u64::decode(reader)?.checked_sub(1 << 63).map_or(Told::Other, Told::Greeting),
        21 => Told::Predicted(Note::Charter(Notice {
            charter: Decode::decode(reader)?,
            institutions: Decode::decode(reader)?,
            cancelled: Decode::decode(reader)?,
            rules: Decode::decode(reader)?,
        })),
        22 => Told::Predicted(Note::CharterTaken(Decode::decode(reader)?)),
        24 => Told::Predicted(Note::Scheme(Scheme {
            asset: Decode::decode(reader)?,
            backing: Decode::decode(reader)?,
            is_enforced: Decode::decode(reader)?,
            rules: Decode::decode(reader)?,
        })),
        25 => Told::Order(Note::Shares(Decode::decode(reader)?, share_orders(reader)?)),
        26 => Told::Positions(Decode::decode(reader)?),
        27 => Told::Predicted(Note::Compliance(update(reader)?, Decode::decode(reader)?)),
        29 => Told::Orders,
        30 => Told::Predicted(Note::ExchangeLeg(
            Decode::decode(reader)?,
            Decode::decode(reader)?,
            Decode::decode(reader)?,
        )),
        32 => Told::Order(Note::GivenUp(Decode::decode(reader)?)),
        31 => Told::Order(Note::Consortium(known(reader)?)),
        33 => Told::Order(Note::Paused(<(u64, Vec<(AssetId, Party)>)>::decode(reader)?.1)),
        34 => Told::CreditLines,
        37 => Told::Escrows,
        64 => Told::Order(Note::Epochs(Decode::decode(reader)?)),
        // The signers, 23, and the profiles, 28, travel with their accounts in the model.
        6 | 9 | 20 | 23 | 28 => Told::Other,
        tag => return Err(DecodeError::Invalid { what: "shape message", value: tag.into() }),
    })
}

fn known(reader: &mut Reader<'_>) -> Result<Known, DecodeError> {
    match u8::decode(reader)? {
        1 => Decode::decode(reader).map(Known::Waived),
        2 => Decode::decode(reader).map(Known::Engines),
        tag => Err(DecodeError::Invalid { what: "notice of the consortium", value: tag.into() }),
    }
}

fn update(reader: &mut Reader<'_>) -> Result<Update, DecodeError> {
    match u8::decode(reader)? {
        1 => ReleasedPolicy::decode(reader).map(|it| Update::Policy(it.release, it.tables)),
        2 => Vec::decode(reader).map(Update::Only),
        3 => Vec::decode(reader).map(Update::Regulators),
        4 => Quotas::decode(reader).map(|_| Update::Quotas),
        5 => Decode::decode(reader).map(Update::DealerKey),
        6 => Vec::decode(reader).map(Update::Dealers),
        tag => Err(DecodeError::Invalid { what: "update of compliance", value: tag.into() }),
    }
}

fn share_orders(reader: &mut Reader<'_>) -> Result<Vec<(Party, ShareOrder)>, DecodeError> {
    let order = |(party, (tag, amount)): (Party, (u8, i128))| match tag {
        1 => Ok((party, ShareOrder::Add(amount))),
        2 => Ok((party, ShareOrder::Keep(amount))),
        _ => Err(DecodeError::Invalid { what: "order for a share", value: tag.into() }),
    };
    Vec::decode(reader)?.into_iter().map(order).collect()
}

fn uncounted(ledger: &Ledger) -> Vec<AssetId> {
    let assets = ledger.registry().assets().map(|it| it.id);
    assets.filter(|it| ledger.positions(Viewer::Public, *it).has_uncounted).collect()
}

/// `known` is the number of pages that each log has had before.
fn new_pages(ledger: &Ledger, known: [u64; 3]) -> Result<Vec<SealedRows>, DecodeError> {
    let mut new = Vec::new();
    for (_, page) in ledger.resident_sealed() {
        let keys = || -> Result<Vec<_>, DecodeError> {
            page.each_record().map(|record| key_row(&decode_exact(record)?)).collect()
        };
        let sums = page.each_record().map(|record| Ok(refunded(&decode_exact(record)?)));
        new.push(match page.id.log {
            log if page.id.number < known[log as usize] => continue,
            LogId::Keys => SealedRows::Keys(keys()?),
            LogId::References => SealedRows::References(keys()?),
            LogId::Refunded => SealedRows::Refunded(sums.collect::<Result<_, DecodeError>>()?),
        });
    }
    Ok(new)
}

/// A key's bytes begin with its tag.
fn key_row(key: &KeptKey) -> Result<KeyRow, DecodeError> {
    let tag = u128::decode(&mut Reader::new(&key.to_bytes()))?;
    let KeptKey { institution, id, code, until, .. } = *key;
    Ok(KeyRow { tag, institution, id, code, until })
}

const fn refunded(row: &RefundedPayment) -> Refunded {
    let RefundedPayment { id, payer, merchant, refunded, paid } = *row;
    Refunded { id, payer, merchant, sum: refunded.get(), paid }
}
