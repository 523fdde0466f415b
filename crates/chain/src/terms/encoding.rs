//! The canonical bytes of terms.

use tributary_types::codec::{Decode, DecodeError, Encode, Reader, decode_list};
use tributary_types::{AccountId, PaymentId};

use super::{
    CallerKey, Funding, Leg, ProvedPayment, Purpose, Reversal, SPLIT_LEGS_MAX, SplitCapture,
    TRANSACTION_LEGS_MAX, Terms, TransactionLeg, TransactionTerms,
};

const NO_KEY: u8 = 0;
pub(super) const KEY: u8 = 1;
pub(super) const KEY_AND_ALIAS: u8 = 2;
/// A bit beside the form of the key: a fingerprint follows the purpose.
const WITH_DOCUMENT: u8 = 4;
/// These follow in the order of their bits.
const WITH_JOINT_SIGNATURE: u8 = 8;
const WITH_FEE_MAX: u8 = 16;
const WITH_APPROVAL: u8 = 32;
const WITH_CANCELLATION: u8 = 64;
const FLAGS: u8 =
    WITH_DOCUMENT | WITH_JOINT_SIGNATURE | WITH_FEE_MAX | WITH_APPROVAL | WITH_CANCELLATION;

impl Encode for Terms {
    fn encode(&self, out: &mut Vec<u8>) {
        let flags = if self.document.is_some() { WITH_DOCUMENT } else { 0 }
            | if self.joint_signature.is_some() { WITH_JOINT_SIGNATURE } else { 0 }
            | if self.fee_max.is_some() { WITH_FEE_MAX } else { 0 }
            | if self.approval.is_some() { WITH_APPROVAL } else { 0 }
            | if self.cancellation.is_some() { WITH_CANCELLATION } else { 0 };
        match self.key {
            None => out.push(NO_KEY | flags),
            Some(key @ CallerKey { alias: None, .. }) => (KEY | flags, key).encode(out),
            Some(key @ CallerKey { alias: Some(alias), .. }) => {
                ((KEY_AND_ALIAS | flags, key), alias).encode(out);
            }
        }
        self.purpose.encode(out);
        self.document.inspect(|document| document.encode(out));
        self.joint_signature.as_ref().inspect(|joint| joint.encode(out));
        self.fee_max.inspect(|most| most.encode(out));
        self.approval.as_ref().inspect(|approval| approval.encode(out));
        self.cancellation.inspect(|cause| cause.encode(out));
    }
}

impl Decode for Terms {
    const BYTES_MIN: usize = 1 + Purpose::BYTES_MIN;

    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let form = u8::decode(reader)?;
        let key = match form & !FLAGS {
            NO_KEY => None,
            KEY => Some(CallerKey::decode(reader)?),
            KEY_AND_ALIAS => {
                let key = CallerKey::decode(reader)?;
                Some(CallerKey { alias: Some(u128::decode(reader)?), ..key })
            }
            _ => return Err(DecodeError::Invalid { what: "form of key", value: form.into() }),
        };
        let purpose = Purpose::decode(reader)?;
        let document = (form & WITH_DOCUMENT != 0).then(|| Decode::decode(reader)).transpose()?;
        let joint_signature =
            (form & WITH_JOINT_SIGNATURE != 0).then(|| Decode::decode(reader)).transpose()?;
        let fee_max = (form & WITH_FEE_MAX != 0).then(|| Decode::decode(reader)).transpose()?;
        let approval = (form & WITH_APPROVAL != 0).then(|| Decode::decode(reader)).transpose()?;
        let cancellation =
            (form & WITH_CANCELLATION != 0).then(|| Decode::decode(reader)).transpose()?;
        Ok(Self { key, purpose, document, joint_signature, fee_max, approval, cancellation })
    }
}

/// Without the alias, which [`Terms`] encodes after it.
impl Encode for CallerKey {
    #[inline]
    fn encode(&self, out: &mut Vec<u8>) {
        (self.hash, self.keep_ms).encode(out);
    }
}

impl Decode for CallerKey {
    const BYTES_MIN: usize = u128::BYTES_MIN + u64::BYTES_MIN;

    #[inline]
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self { hash: u128::decode(reader)?, keep_ms: u64::decode(reader)?, alias: None })
    }
}

pub(super) const PLAIN: u8 = 0;
const REFUND: u8 = 1;
const HOLD: u8 = 2;
const CAPTURE: u8 = 3;
const VOID: u8 = 4;
const SPLIT: u8 = 5;
const SPLIT_CAPTURE: u8 = 6;
const EXCHANGE: u8 = 7;
const TRANSACTION: u8 = 8;
const ESCROW: u8 = 9;

impl Purpose {
    /// Of a refunded payment it has only the records, because a repetition may bring another proof.
    pub(super) fn encode_without_proof(&self, out: &mut Vec<u8>) {
        match self {
            Self::Refund(it) => (REFUND, (it.refunded_before, it.original.record)).encode(out),
            Self::Exchange(exchange) => {
                EXCHANGE.encode(out);
                exchange.quotes.encode(out);
                let named = exchange.refund.as_ref();
                named
                    .map(|it| (it.refunded_before, (it.original.first, it.original.last.record)))
                    .encode(out);
            }
            Self::Transaction(transaction) => transaction.encode_without_proof(out),
            _ => self.encode(out),
        }
    }
}

impl Encode for Purpose {
    #[inline]
    fn encode(&self, out: &mut Vec<u8>) {
        let (tag, value): (u8, &dyn Encode) = match self {
            Self::Plain => return out.push(PLAIN),
            Self::Refund(refund) => (REFUND, refund),
            Self::Hold { duration_ms } => (HOLD, duration_ms),
            Self::Capture(hold) => (CAPTURE, hold),
            Self::Void(hold) => (VOID, hold),
            Self::Split(legs) => (SPLIT, legs),
            Self::Exchange(exchange) => (EXCHANGE, exchange),
            Self::Transaction(transaction) => (TRANSACTION, transaction),
            Self::Escrow(hold) => (ESCROW, hold),
            Self::SplitCapture(capture) => {
                (SPLIT_CAPTURE, capture.hold).encode(out);
                return capture.legs.encode(out);
            }
        };
        out.push(tag);
        value.encode(out);
    }
}

impl Decode for Purpose {
    const BYTES_MIN: usize = 1;

    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(match u8::decode(reader)? {
            PLAIN => Self::Plain,
            REFUND => Self::Refund(Box::decode(reader)?),
            HOLD => Self::Hold { duration_ms: u64::decode(reader)? },
            CAPTURE => Self::Capture(PaymentId::decode(reader)?),
            VOID => Self::Void(PaymentId::decode(reader)?),
            SPLIT => Self::Split(decode_legs(reader)?),
            EXCHANGE => Self::Exchange(Box::decode(reader)?),
            TRANSACTION => Self::Transaction(Box::decode(reader)?),
            ESCROW => Self::Escrow(Box::decode(reader)?),
            SPLIT_CAPTURE => {
                let hold = PaymentId::decode(reader)?;
                Self::SplitCapture(Box::new(SplitCapture { hold, legs: decode_legs(reader)? }))
            }
            other => return Err(DecodeError::Invalid { what: "purpose", value: other.into() }),
        })
    }
}

fn decode_legs(reader: &mut Reader<'_>) -> Result<Vec<Leg>, DecodeError> {
    decode_list(reader, "further legs", SPLIT_LEGS_MAX - 1)
}

// Not inlined, because every payment with a key runs through their callers.
impl TransactionTerms {
    #[inline(never)]
    fn encode_without_proof(&self, out: &mut Vec<u8>) {
        (TRANSACTION, self.account).encode(out);
        self.legs.encode(out);
        let named: Option<Vec<_>> = self.reversal.as_ref().map(|reversal| {
            reversal.originals.iter().map(|it| (it.record, it.refunded_before)).collect()
        });
        named.encode(out);
    }

    #[inline(never)]
    pub(super) fn bytes_max(&self) -> usize {
        Self::BYTES_MIN
            + self.legs.len() * (TransactionLeg::BYTES_MIN + PaymentId::BYTES_MIN)
            + self.reversal.as_ref().map_or(0, |it| it.to_bytes().len())
    }
}

impl Encode for TransactionTerms {
    fn encode(&self, out: &mut Vec<u8>) {
        self.account.encode(out);
        self.legs.encode(out);
        self.reversal.encode(out);
    }
}

impl Decode for TransactionTerms {
    const BYTES_MIN: usize = AccountId::BYTES_MIN + u32::BYTES_MIN + 1;

    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let account = AccountId::decode(reader)?;
        let legs = decode_list(reader, "legs", TRANSACTION_LEGS_MAX)?;
        Ok(Self { account, legs, reversal: Decode::decode(reader)? })
    }
}

impl Encode for Reversal {
    fn encode(&self, out: &mut Vec<u8>) {
        self.anchor.encode(out);
        self.originals.encode(out);
    }
}

impl Decode for Reversal {
    const BYTES_MIN: usize = ProvedPayment::BYTES_MIN + u32::BYTES_MIN;

    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let anchor = ProvedPayment::decode(reader)?;
        Ok(Self { anchor, originals: decode_list(reader, "reversed legs", TRANSACTION_LEGS_MAX)? })
    }
}

impl Encode for Funding {
    fn encode(&self, out: &mut Vec<u8>) {
        match *self {
            Self::Balance => out.push(0),
            Self::Credit => out.push(1),
            Self::Hold(hold) => (2_u8, hold).encode(out),
        }
    }
}

impl Decode for Funding {
    const BYTES_MIN: usize = 1;

    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        match u8::decode(reader)? {
            0 => Ok(Self::Balance),
            1 => Ok(Self::Credit),
            2 => PaymentId::decode(reader).map(Self::Hold),
            other => Err(DecodeError::Invalid { what: "funding", value: other.into() }),
        }
    }
}
