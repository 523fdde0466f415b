//! One rule: the account that it tests, its conditions, and its consequence.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use thiserror::Error;
use tributary_types::codec::{Decode, DecodeError, Encode, Reader, decode_list, encode_list};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, AccountName, Amount, AssetId, InstitutionId, PaymentKind, canonical,
};

use super::profile::TAGS_MAX;
use crate::signers::{Signers, SignersError};

pub const RULE_NAME_BYTES_MAX: usize = 64;
/// Most institutions that one condition lists.
pub const LISTED_INSTITUTIONS_MAX: usize = 64;
/// The rate of a fee counts in these parts of the amount.
pub const RATE_UNIT: u32 = 1_000_000;
/// As the largest payment.
const FEE_MAX: u128 = 1 << 80;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    pub name: RuleName,
    pub tests: Tested,
    pub when: Conditions,
    pub then: Consequence,
}
canonical!(Rule { name: RuleName, tests: Tested, when: Conditions, then: Consequence });

/// A text of 1 to 64 bytes without control characters.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct RuleName(String);

/// The account that a rule is about. Its chain applies the rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[repr(u8)]
pub enum Tested {
    /// A customer that pays.
    Payer = 1,
    /// A customer that is paid.
    Payee = 2,
    /// A merchant that pays. Its money is on all chains, so its rules read only the payment.
    Merchant = 3,
}

/// A rule applies if all of them hold. An empty list and `None` hold always.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Conditions {
    pub kinds: Kinds,
    pub asset: Option<AssetId>,
    pub level_min: u8,
    pub level_max: Option<u8>,
    /// The amount of a split is its sum.
    pub amount_above: Option<Amount>,
    pub amount_at_most: Option<Amount>,
    /// What the account has paid or received on this day of UTC, with this payment.
    pub today_above: Option<Amount>,
    pub month_above: Option<Amount>,
    /// The balance after the payment.
    pub balance_above: Option<Amount>,
    pub balance_below: Option<Amount>,
    /// The account has all of these.
    pub tags: Vec<AccountName>,
    /// The account has none of these.
    pub without_tags: Vec<AccountName>,
    pub payer_institutions: Vec<InstitutionId>,
    /// In a split, this and the next one must hold for one leg.
    pub payee_institutions: Vec<InstitutionId>,
    pub between_institutions: Option<bool>,
}
canonical!(Conditions {
    kinds: Kinds,
    asset: Option<AssetId>,
    level_min: u8,
    level_max: Option<u8>,
    amount_above: Option<Amount>,
    amount_at_most: Option<Amount>,
    today_above: Option<Amount>,
    month_above: Option<Amount>,
    balance_above: Option<Amount>,
    balance_below: Option<Amount>,
    tags: Vec<AccountName>,
    without_tags: Vec<AccountName>,
    payer_institutions: Vec<InstitutionId>,
    payee_institutions: Vec<InstitutionId>,
    between_institutions: Option<bool>,
});

/// A set of kinds. The empty one stands for all.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Kinds {
    bits: u8,
}
canonical!(Kinds { bits: u8 });

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Consequence {
    Refuse,
    /// The payment needs the signatures of enough of these keys.
    Approval(Signers),
    Fee(FeeRate),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeeRate {
    pub merchant: AccountId,
    pub fixed: Amount,
    /// In parts of [`RATE_UNIT`]. The product is rounded down, and added to `fixed`.
    pub rate: u32,
    pub most: Option<Amount>,
}
canonical!(FeeRate { merchant: AccountId, fixed: Amount, rate: u32, most: Option<Amount> });

/// What the conditions read of one payment and the tested account.
#[derive(Debug, Clone, Copy)]
pub struct Facts<'a> {
    pub tested: Tested,
    /// One payment, or all legs of a split. Never empty.
    pub legs: &'a [Payment],
    pub amount: Amount,
    pub level: u8,
    pub tags: &'a [AccountName],
    /// With this payment, like `month`.
    pub today: Amount,
    pub month: Amount,
    /// After the payment. A payer's is without held money. A payee's is with its transfers that may come back.
    pub balance: Amount,
}

#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum RuleError {
    #[error("a rule's name has 1 to {RULE_NAME_BYTES_MAX} bytes, and no control characters")]
    Name,
    #[error("an earlier rule has the same name")]
    RepeatedName,
    #[error("a rule with an amount or a fee needs a currency")]
    NoAsset,
    #[error("its conditions contradict each other, so it never applies")]
    NeverApplies,
    #[error("a condition lists at most {TAGS_MAX} tags, or {LISTED_INSTITUTIONS_MAX} institutions")]
    LongList,
    #[error("a merchant has no level, tags, totals or balance that one chain could read")]
    MerchantState,
    #[error("a rule about the payee can only refuse")]
    PayeeConsequence,
    #[error("only a customer that pays can be charged a fee")]
    MerchantFee,
    #[error("a fee goes to a merchant, is above zero, and has a rate of at most 100 %")]
    Fee,
    #[error("the signers of an approval have no reset")]
    Reset,
    #[error(transparent)]
    Signers(#[from] SignersError),
}

impl Rule {
    /// Whether it refuses by an amount, a total or a balance, whatever else narrows it.
    #[must_use]
    pub fn is_limit(&self) -> bool {
        let it = &self.when;
        let highest = [it.amount_above, it.today_above, it.month_above, it.balance_above];
        let mut bounds = highest.into_iter().chain([it.amount_at_most, it.balance_below]).flatten();
        self.then == Consequence::Refuse && bounds.any(|bound| !bound.is_zero())
    }

    /// # Errors
    /// [`RuleError`] for the first mistake.
    pub fn validate(&self) -> Result<(), RuleError> {
        let when = &self.when;
        when.validate()?;
        let reads_account = when.has_totals()
            || when.balance_above.or(when.balance_below).is_some()
            || (when.level_min, when.level_max) != (0, None)
            || when.tags.len() + when.without_tags.len() > 0;
        match (self.tests, &self.then) {
            (Tested::Merchant, _) if reads_account => Err(RuleError::MerchantState),
            (_, Consequence::Refuse) => Ok(()),
            (Tested::Payee, _) => Err(RuleError::PayeeConsequence),
            (_, Consequence::Approval(it)) if it.reset_delay_ms.is_some() => Err(RuleError::Reset),
            (_, Consequence::Approval(signers)) => Ok(signers.validate()?),
            (Tested::Merchant, Consequence::Fee(_)) => Err(RuleError::MerchantFee),
            (_, Consequence::Fee(_)) if when.asset.is_none() => Err(RuleError::NoAsset),
            (_, Consequence::Fee(fee)) => fee.is_valid().then_some(()).ok_or(RuleError::Fee),
        }
    }
}

impl Conditions {
    #[inline]
    #[must_use]
    pub const fn has_totals(&self) -> bool {
        self.today_above.is_some() || self.month_above.is_some()
    }

    #[inline(always)]
    #[must_use]
    pub fn hold_for(&self, facts: &Facts<'_>) -> bool {
        let exceeds =
            |value: &Amount, limit: &Option<Amount>| limit.as_ref().is_none_or(|it| value > it);
        facts.level >= self.level_min
            && self.level_max.is_none_or(|most| facts.level <= most)
            && exceeds(&facts.amount, &self.amount_above)
            && exceeds(&facts.today, &self.today_above)
            && exceeds(&facts.month, &self.month_above)
            && (self.kinds.has(facts.legs[0].kind) || facts.legs.len() > 1)
            && exceeds(&facts.balance, &self.balance_above)
            && self.balance_below.is_none_or(|least| facts.balance < least)
            && (self.tags.is_empty() || !facts.tags.is_empty())
            && self.others_hold_for(facts)
    }

    /// Most rules have ended at a limit before these.
    #[inline(never)]
    fn others_hold_for(&self, facts: &Facts<'_>) -> bool {
        let first = &facts.legs[0];
        let lists = |listed: &[InstitutionId], account: AccountId| {
            listed.is_empty() || listed.contains(&account.institution())
        };
        let fits_payee = |leg: &Payment| {
            self.kinds.has(leg.kind)
                && self.between_institutions != Some(leg.debit.has_sponsor_of(leg.credit))
                && lists(&self.payee_institutions, leg.credit)
        };
        facts.legs.iter().any(fits_payee)
            && self.asset.is_none_or(|asset| asset == first.asset)
            && self.amount_at_most.is_none_or(|most| facts.amount <= most)
            && self.tags.iter().all(|tag| facts.tags.contains(tag))
            && !self.without_tags.iter().any(|tag| facts.tags.contains(tag))
            && lists(&self.payer_institutions, first.debit)
    }

    fn validate(&self) -> Result<(), RuleError> {
        let Self { amount_above, amount_at_most, balance_above, balance_below, .. } = *self;
        let has_amount = self.has_totals()
            || amount_above.or(amount_at_most).or(balance_above).or(balance_below).is_some();
        let is_empty = |low: Option<Amount>, high| low.zip(high).is_some_and(|(a, b)| a >= b);
        if self.tags.len().max(self.without_tags.len()) > TAGS_MAX
            || self.payer_institutions.len().max(self.payee_institutions.len())
                > LISTED_INSTITUTIONS_MAX
        {
            Err(RuleError::LongList)
        } else if has_amount && self.asset.is_none() {
            Err(RuleError::NoAsset)
        } else if self.level_max.is_some_and(|most| most < self.level_min)
            || is_empty(amount_above, amount_at_most)
            || is_empty(balance_above, balance_below)
            || self.tags.iter().any(|tag| self.without_tags.contains(tag))
        {
            Err(RuleError::NeverApplies)
        } else {
            Ok(())
        }
    }
}

impl Facts<'_> {
    /// The tested one.
    #[inline]
    #[must_use]
    pub fn account(&self) -> AccountId {
        if self.tested == Tested::Payee { self.legs[0].credit } else { self.legs[0].debit }
    }
}

impl Kinds {
    #[inline]
    #[must_use]
    pub const fn has(self, kind: PaymentKind) -> bool {
        self.bits == 0 || self.bits >> kind as u8 & 1 == 1
    }

    #[must_use]
    pub const fn is_all(self) -> bool {
        self.bits == 0
    }
}

impl FromIterator<PaymentKind> for Kinds {
    fn from_iter<Listed: IntoIterator<Item = PaymentKind>>(kinds: Listed) -> Self {
        Self { bits: kinds.into_iter().fold(0, |bits, kind| bits | 1 << kind as u8) }
    }
}

impl FeeRate {
    #[must_use]
    pub fn of(&self, amount: Amount) -> Amount {
        let part = amount.get().saturating_mul(self.rate.into()) / u128::from(RATE_UNIT);
        let most = self.most.map_or(FEE_MAX, |most| most.get().min(FEE_MAX));
        Amount::new(part.saturating_add(self.fixed.get()).min(most))
    }

    fn is_valid(&self) -> bool {
        self.merchant.class() == AccountClass::Hf
            && self.rate <= RATE_UNIT
            && !self.of(Amount::new(FEE_MAX)).is_zero()
    }
}

impl RuleName {
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl TryFrom<String> for RuleName {
    type Error = RuleError;

    fn try_from(text: String) -> Result<Self, RuleError> {
        // Unicode never changes its list of control characters, so all programs agree.
        let is_valid =
            (1..=RULE_NAME_BYTES_MAX).contains(&text.len()) && !text.chars().any(char::is_control);
        is_valid.then_some(Self(text)).ok_or(RuleError::Name)
    }
}

impl FromStr for RuleName {
    type Err = RuleError;

    fn from_str(text: &str) -> Result<Self, RuleError> {
        text.to_owned().try_into()
    }
}

impl fmt::Display for RuleName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl Encode for RuleName {
    fn encode(&self, out: &mut Vec<u8>) {
        encode_list(self.0.as_bytes(), out);
    }
}

impl Decode for RuleName {
    const BYTES_MIN: usize = 5;

    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let text = String::from_utf8(decode_list(reader, "rule name", RULE_NAME_BYTES_MAX)?).ok();
        let name = text.and_then(|text| text.try_into().ok());
        name.ok_or(DecodeError::Invalid { what: "rule name", value: 0 })
    }
}

impl Encode for Tested {
    fn encode(&self, out: &mut Vec<u8>) {
        out.push(*self as u8);
    }
}

impl Decode for Tested {
    const BYTES_MIN: usize = 1;

    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let tag = u8::decode(reader)?;
        let found =
            [Self::Payer, Self::Payee, Self::Merchant].into_iter().find(|it| *it as u8 == tag);
        found.ok_or(DecodeError::Invalid { what: "tested account", value: tag.into() })
    }
}

impl Encode for Consequence {
    fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Self::Refuse => out.push(1),
            Self::Approval(signers) => {
                out.push(2);
                signers.encode(out);
            }
            Self::Fee(fee) => (3_u8, *fee).encode(out),
        }
    }
}

impl Decode for Consequence {
    const BYTES_MIN: usize = 1;

    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        match u8::decode(reader)? {
            1 => Ok(Self::Refuse),
            2 => Signers::decode(reader).map(Self::Approval),
            3 => FeeRate::decode(reader).map(Self::Fee),
            other => Err(DecodeError::Invalid { what: "consequence", value: other.into() }),
        }
    }
}
