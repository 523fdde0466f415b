//! The fields of a pacs.008 or pacs.004 that say whether and when to pay.

use time::format_description::well_known::Rfc3339;
use time::{Duration, OffsetDateTime, Time, UtcOffset};
use tributary_client::TimeMs;

use super::document::Document;
use super::element::{Element, Invalid};
use super::fields::{DecimalAmount, exact_value};
use super::payment_orders::{Order, Rejection};
use crate::show::times::iso;

/// Sums in a header, which do not hold for one of its transactions.
pub(super) const TOTALS: [&str; 3] = ["CtrlSum", "TtlIntrBkSttlmAmt", "TtlRtrdIntrBkSttlmAmt"];
/// An order is paid on its date or the day after, because it can be in flight at midnight.
const DATE_LASTS: Duration = Duration::days(2);

/// What one transaction demands of its payment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Conditions {
    starts: Vec<Bound>,
    ends: Vec<Bound>,
    forbids_credit: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Bound {
    time: TimeMs,
    field: &'static str,
}

impl Document {
    /// Returns the conditions of each of this message's `orders`, or why the message must start no payment.
    ///
    /// [`Self::orders`] does not check this, because it also reads messages that are paid already.
    pub fn conditions(&self, orders: &[Order]) -> Result<Vec<Conditions>, Invalid> {
        let header = self.message.get("GrpHdr")?;
        let refused = |rule: &str| Err(Invalid(rule.to_owned()));
        if self.envelope.all("CpyDplct").next().is_some() {
            return refused(
                "CpyDplct marks it as a copy, which orders no payment: send the original",
            );
        }
        if self.envelope.all("TstCode").any(|it| it.text.trim_ascii() == "T") {
            return refused("TstCode marks it as a test file, which orders no payment");
        }
        if header.is_set("GrpRtr")? {
            return refused(
                "GrpRtr is not supported: leave it out, and list each return as a TxInf",
            );
        }
        if codes(header, "Authstn").any(|it| it != "AUTH") {
            return refused(
                "Authstn asks for another approval: send the message once it is approved",
            );
        }
        check_settlement(header)?;
        check_totals(header, orders)?;
        let name = self.kind.transaction_path();
        let read = |(number, transaction)| {
            Conditions::read(&self.envelope, header, transaction)
                .map_err(|rule| Invalid(format!("{name} {number}: {rule}")))
        };
        (1_usize..).zip(self.message.all(name)).map(read).collect()
    }
}

impl Conditions {
    /// Why an order that arrives at `now` must not be paid.
    pub fn rejection(&self, now: TimeMs) -> Option<Rejection> {
        if self.forbids_credit {
            let reason = "InstrForCdtrAgt asks for a cheque or a hold, but a transfer credits the account at once";
            return Some(Rejection::new("AG03", reason));
        }
        let early = self.starts.iter().find(|it| now < it.time).map(|it| (it, "before"));
        let late = self.ends.iter().find(|it| now >= it.time).map(|it| (it, "after"));
        let (Bound { time, field }, side) = early.or(late)?;
        let reason =
            format!("{field} allows no payment {side} {}: send a new order in time", iso(*time));
        Some(Rejection::new(if field.ends_with("Dt") { "DT01" } else { "TM01" }, &reason))
    }

    /// The time after which the payment must not be submitted. It is `timeout` at the latest.
    pub fn deadline(&self, timeout: TimeMs) -> TimeMs {
        self.ends.iter().map(|it| it.time).fold(timeout, Ord::min)
    }

    /// The latest time in a payment's id, if the ledger accepts an id for `window_ms`. It is `timeout` at the latest.
    pub fn last_id_time(&self, timeout: TimeMs, window_ms: u64) -> TimeMs {
        self.ends.iter().map(|it| it.time.minus_ms(window_ms + 1)).fold(timeout, Ord::min)
    }

    fn read(envelope: &Element, header: &Element, transaction: &Element) -> Result<Self, Invalid> {
        let wrong = |field: &str, example: &str| Invalid(format!("write {field} as {example}"));
        let instant = |it: &Element, zone| {
            moment(it.text.trim_ascii(), zone)
                .ok_or_else(|| wrong(&it.name, "2026-03-01T09:30:00Z"))
        };
        let created = instant(header.get("CreDtTm")?, UtcOffset::UTC)?;
        let forbids_credit =
            codes(transaction, "InstrForCdtrAgt").any(|it| matches!(it, "CHQB" | "HOLD"));
        let mut conditions = Self { forbids_credit, ..Self::default() };
        let (mut zone, mut date) = (created.offset(), None);
        if let Some(element) = envelope.find("BizPrcgDt")? {
            let start = instant(element, zone)?.replace_time(Time::MIDNIGHT);
            conditions.starts.push(Bound::new(start, "BizPrcgDt"));
        }
        let expiries = [header.find("XpryDtTm")?, transaction.find("AddtlDtTm/XpryDtTm")?];
        for element in expiries.into_iter().flatten() {
            conditions.ends.push(Bound::new(instant(element, zone)?, "XpryDtTm"));
        }
        let field = "IntrBkSttlmDt";
        for element in [header.find(field)?, transaction.find(field)?].into_iter().flatten() {
            let parts = element.text.trim_ascii().split_at_checked("2026-03-01".len());
            let start =
                parts.and_then(|(day, offset)| moment(&format!("{day}T00:00:00{offset}"), zone));
            let start = start.ok_or_else(|| wrong(field, "2026-03-01"))?;
            conditions.starts.push(Bound::new(start, field));
            conditions.ends.push(Bound::new(start.saturating_add(DATE_LASTS), field));
            (zone, date) = (start.offset(), Some(start.date()));
        }
        for field in ["FrTm", "RjctTm", "TillTm", "CLSTm"] {
            let Some(element) = transaction.find(&format!("SttlmTmReq/{field}"))? else { continue };
            let time = moment(&format!("{}T{}", created.date(), element.text.trim_ascii()), zone);
            let time = time.ok_or_else(|| wrong(field, "09:30:00+01:00"))?;
            let created = created.checked_to_offset(time.offset()).unwrap_or(created);
            let bounds =
                if field == "FrTm" { &mut conditions.starts } else { &mut conditions.ends };
            bounds.push(Bound::new(time.replace_date(date.unwrap_or(created.date())), field));
        }
        Ok(conditions)
    }
}

impl Bound {
    /// A moment before 1970 counts as the start of 1970, which is past too.
    fn new(moment: OffsetDateTime, field: &'static str) -> Self {
        let seconds = u64::try_from(moment.unix_timestamp()).unwrap_or(0);
        Self { time: TimeMs::new(seconds * 1_000 + u64::from(moment.millisecond())), field }
    }
}

/// A cover payment, a reimbursement agent or a correspondent account would move the money a second time.
fn check_settlement(header: &Element) -> Result<(), Invalid> {
    let is_outside = |it: &&Element| match it.name.as_str() {
        "SttlmMtd" => !matches!(it.text.trim_ascii(), "CLRG" | "INDA" | "INGA"),
        name => name != "ClrSys",
    };
    match header.all("SttlmInf").flat_map(|it| &it.children).find(is_outside) {
        Some(Element { name, .. }) => Err(Invalid(format!(
            "{name} asks for settlement outside the ledger: to pay here, give SttlmInf only the SttlmMtd CLRG"
        ))),
        None => Ok(()),
    }
}

fn check_totals(header: &Element, orders: &[Order]) -> Result<(), Invalid> {
    let sum: u128 = orders.iter().map(|it| it.amount.exact_value()).sum();
    for name in TOTALS {
        let Some(total) = header.find(name)? else { continue };
        if exact_value(total)? != sum {
            return Err(Invalid(format!("{name} differs from the sum of the transactions")));
        }
        if name != "CtrlSum" {
            let currency = DecimalAmount::read(total)?.currency;
            if orders.iter().any(|it| it.amount.currency != currency) {
                return Err(Invalid(format!("{name} is in {currency}, but a transaction is not")));
            }
        }
    }
    Ok(())
}

fn codes<'a>(parent: &'a Element, name: &'a str) -> impl Iterator<Item = &'a str> {
    parent.all(name).flat_map(|it| it.all("Cd")).map(|it| it.text.trim_ascii())
}

/// A time without an offset of its own has `zone`.
fn moment(text: &str, zone: UtcOffset) -> Option<OffsetDateTime> {
    let parse = |text: &str| OffsetDateTime::parse(text, &Rfc3339).ok();
    parse(text).or_else(|| Some(parse(&format!("{text}Z"))?.replace_offset(zone)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::show::times::{DAY_MS, parse_time};

    /// In UTC it is still 9 March.
    const NOW: &str = "2026-03-10T08:00:00+10:00";

    /// Reads two returns of 1.50 EUR with one further field, such as `GrpHdr/CtrlSum`.
    fn read(path: &str, value: &str) -> Result<Conditions, Invalid> {
        let (parent, path) = path.split_once('/').unwrap();
        let wrap =
            |inner, tag: &str| format!("<{tag}>{inner}</{}>", tag.split(' ').next().unwrap());
        let field = path.rsplit('/').fold(value.to_owned(), wrap);
        let one = "<TxInf><OrgnlUETR>8a562c67-ca16-48ba-b074-65581be6f011</OrgnlUETR>
            <RtrdIntrBkSttlmAmt Ccy='EUR'>1.50</RtrdIntrBkSttlmAmt></TxInf>";
        let xml = format!(
            "<e><AppHdr></AppHdr><Document xmlns='urn:iso:std:iso:20022:tech:xsd:pacs.004.001.10'><PmtRtr><GrpHdr>
             <MsgId>m</MsgId><CreDtTm>{NOW}</CreDtTm><NbOfTxs>2</NbOfTxs></GrpHdr>{one}{one}</PmtRtr></Document></e>"
        );
        let xml = xml.replace(&format!("<{parent}>"), &format!("<{parent}>{field}"));
        let document = Document::read(xml.as_bytes()).unwrap();
        Ok(document.conditions(&document.orders().unwrap())?.remove(1))
    }

    #[test]
    fn each_field_is_honoured_or_refused() {
        let now = parse_time(NOW).unwrap();
        for (path, value, expected) in [
            ("GrpHdr/CtrlSum", "3.0000000", "paid"),
            ("GrpHdr/CtrlSum", "3.001", "CtrlSum differs"),
            ("GrpHdr/CtrlSum", "3,00", "must have a number"),
            ("GrpHdr/TtlRtrdIntrBkSttlmAmt Ccy='EUR'", "3", "paid"),
            ("GrpHdr/TtlRtrdIntrBkSttlmAmt Ccy='USD'", "3", "is in USD"),
            ("GrpHdr/TtlIntrBkSttlmAmt Ccy='EUR'", "1.5", "differs"),
            ("GrpHdr/GrpRtr", "false", "paid"),
            ("GrpHdr/GrpRtr", "true", "GrpRtr"),
            ("GrpHdr/Authstn/Cd", "ILEV", "approval"),
            ("GrpHdr/SttlmInf/SttlmMtd", "INDA", "paid"),
            ("GrpHdr/SttlmInf/SttlmMtd", "COVE", "SttlmMtd asks"),
            ("GrpHdr/SttlmInf/ClrSys/Cd", "FDN", "paid"),
            ("GrpHdr/SttlmInf/SttlmAcct/Id/Othr/Id", "1", "SttlmAcct asks"),
            ("GrpHdr/SttlmInf/InstdRmbrsmntAgt/FinInstnId/Nm", "Z", "InstdRmbrsmntAgt asks"),
            ("TxInf/OrgnlTxRef/SttlmInf/SttlmMtd", "COVE", "paid"),
            ("AppHdr/CpyDplct", "COPY", "a copy"),
            ("AppHdr/CpyDplct", "DUPL", "a copy"),
            ("AppHdr/Rltd/CpyDplct", "COPY", "paid"),
            ("e/TstCode", "T", "a test file"),
            ("e/TstCode", "P", "paid"),
            ("GrpHdr/XpryDtTm", "2026-03-10T08:00:01", "paid"),
            ("GrpHdr/XpryDtTm", NOW, "TM01"),
            ("TxInf/AddtlDtTm/XpryDtTm", NOW, "TM01"),
            ("AppHdr/PssblDplct", "true", "paid"),
            ("AppHdr/BizPrcgDt", "2026-03-11T09:00:00Z", "DT01"),
            ("GrpHdr/IntrBkSttlmDt", "2026-03-11", "DT01"),
            ("TxInf/IntrBkSttlmDt", "2026-03-10", "paid"),
            ("TxInf/IntrBkSttlmDt", "2026-03-10Z", "DT01"),
            ("TxInf/IntrBkSttlmDt", "2026-03-09", "paid"),
            ("TxInf/IntrBkSttlmDt", "2026-03-08", "DT01"),
            ("TxInf/IntrBkSttlmDt", "9999-12-31", "DT01"),
            ("TxInf/IntrBkSttlmDt", "10.03.2026", "TxInf 1: write IntrBkSttlmDt"),
            ("TxInf/OrgnlTxRef/IntrBkSttlmDt", "2026-01-01", "paid"),
            ("TxInf/SttlmTmReq/FrTm", "22:00:00Z", "paid"),
            ("TxInf/SttlmTmReq/FrTm", "08:00:01", "TM01"),
            ("TxInf/SttlmTmReq/RjctTm", "08:00:01", "paid"),
            ("TxInf/SttlmTmReq/RjctTm", "22:59:00+01:00", "TM01"),
            ("TxInf/SttlmTmReq/TillTm", "07:00:00", "TM01"),
            ("TxInf/SttlmTmReq/CLSTm", "07:00:00", "TM01"),
            ("TxInf/InstrForCdtrAgt/Cd", "PHOB", "paid"),
            ("TxInf/InstrForCdtrAgt/Cd", "HOLD", "AG03"),
        ] {
            let answer = match read(path, value) {
                Ok(it) => it.rejection(now).map_or("paid".to_owned(), |it| it.code),
                Err(Invalid(rule)) => rule,
            };
            assert!(answer.contains(expected), "{path} {value}: {answer}");
        }
        let soon = read("TxInf/SttlmTmReq/RjctTm", "08:00:01").unwrap();
        assert_eq!(soon.deadline(now.plus_ms(DAY_MS)), now.plus_ms(1_000));
    }
}
