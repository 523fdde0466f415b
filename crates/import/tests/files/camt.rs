//! Bank statements: returns, charges and foreign amounts.

use crate::{facts, read_as, with_map};

/// `own` is more of the entry. A negative amount is a debit.
fn statement(amount: &str, own: &str, transactions: &[String]) -> String {
    let (side, amount) = amount.strip_prefix('-').map_or(("CRDT", amount), |it| ("DBIT", it));
    let transactions: String =
        transactions.iter().map(|it| format!("<TxDtls>{it}</TxDtls>")).collect();
    format!(
        "<Document><BkToCstmrStmt><Stmt><Acct><Id><IBAN>X</IBAN></Id><Ownr><Nm>Shop</Nm></Ownr></Acct>\
         <Ntry>{}<CdtDbtInd>{side}</CdtDbtInd><Sts><Cd>BOOK</Cd></Sts><AcctSvcrRef>e</AcctSvcrRef>\
         <BookgDt><Dt>2026-03-01</Dt></BookgDt>{own}<NtryDtls>{transactions}</NtryDtls></Ntry>\
         </Stmt></BkToCstmrStmt></Document>",
        at("", amount)
    )
}

/// An amount below the elements of `path`. It is in euros unless a currency follows it.
fn at(path: &str, amount: &str) -> String {
    let (amount, currency) = amount.split_once(' ').unwrap_or((amount, "EUR"));
    within(path, &format!("<Amt Ccy='{currency}'>{amount}</Amt>"))
}

fn within(path: &str, inner: &str) -> String {
    let names = path.rsplit('/').filter(|name| !name.is_empty());
    names.fold(inner.to_owned(), |inner, name| format!("<{name}>{inner}</{name}>"))
}

/// The facts without their references.
#[track_caller]
fn paid(file: &str) -> Vec<String> {
    let facts = facts(&read_as(file, &with_map("camt.053")).expect("it is read"));
    facts.iter().filter_map(|it| Some(it.split_once(' ')?.1.to_owned())).collect()
}

#[track_caller]
fn reason(file: &str) -> String {
    read_as(file, &with_map("camt.053")).expect("it is read").bad.remove(0).reason
}

#[test]
fn a_return_counts_like_a_reversal() {
    let party = |side: &str, name: &str| within(&format!("RltdPties/{side}/Nm"), name);
    let code = |code| within("BkTxCd/Domn/Fmly/SubFmlyCd", code);
    for (own, transaction) in [
        (String::new(), party("Dbtr", "Ann") + "<RtrInf/>"),
        (within("RvslInd", "false"), party("Cdtr", "Ann") + &within("RtrInf/Rsn/Cd", "MD06")),
        (within("RvslInd", "1"), party("Dbtr", "Shop") + &party("Cdtr", "Ann")),
        (code("UPDD"), party("Dbtr", "Ann")),
        (String::new(), party("Dbtr", "Ann") + &code("RRTN")),
    ] {
        let transactions = [transaction];
        assert_eq!(paid(&statement("-45", &own, &transactions)), ["bank-EUR>Ann 4500"], "{own}");
        assert_eq!(paid(&statement("45", &own, &transactions)), [""; 0], "{own}");
    }
    let mixed = [at("", "5") + &party("Dbtr", "Ann"), at("", "7") + "<RtrInf/>"];
    assert_eq!(paid(&statement("12", "", &mixed)), ["Ann>bank-EUR 500"]);
    let returned = [within("Refs/EndToEndId", "E") + "<RtrInf/>"];
    let both = statement("5", "", &returned) + &statement("-5", &within("RvslInd", "1"), &returned);
    assert!(reason(&within("Envelope", &both)).contains("reverses an earlier return"));
    for amount in ["5", "-5"] {
        assert!(reason(&statement(amount, &within("RvslInd", "maybe"), &[])).contains("rule"));
        assert!(reason(&statement(amount, "", &[]).replace("BOOK", "HELD")).contains("HELD"));
    }
}

#[test]
fn amounts_are_in_the_entrys_currency_and_before_charges() {
    let (charge, plain) = (at("Chrgs/Rcrd", "12"), at("", "100"));
    let total = within("Chrgs", "<TtlChrgsAndTaxAmt Ccy='EUR'>12</TtlChrgsAndTaxAmt>");
    let foreign = at("", "900 USD");
    let rate = |rate| within("AmtDtls/InstdAmt/CcyXchg/XchgRate", rate);
    for (amount, own, first) in [
        ("888", "", at("", "800") + &charge),
        ("888", "", at("AmtDtls/TxAmt", "800") + &at("Chrgs", "10") + &at("Chrgs", "2")),
        ("888", &*total, at("", "800")),
        ("888", &*total, at("", "800") + &charge),
        ("888", "", at("", "788") + &at("AmtDtls/InstdAmt", "800") + &charge),
        ("900", "", at("", "800") + &charge),
        ("900", "", foreign.clone() + &at("AmtDtls/TxAmt", "800")),
        ("888", "", foreign.clone() + &at("AmtDtls/CntrValAmt", "800") + &charge),
        ("888", "", foreign.clone() + &rate("1.125") + &charge),
        ("888", "", foreign.clone() + &rate("0.888889") + &charge),
        ("900", "", foreign.clone()),
    ] {
        let file = statement(amount, own, &[first, plain.clone()]);
        let expected = ["bank-payers-EUR>bank-EUR 80000", "bank-payers-EUR>bank-EUR 10000"];
        assert_eq!(paid(&file), expected, "{file}");
    }
    for transactions in [
        [at("", "800") + &at("Chrgs", "11"), plain.clone()],
        [at("", "800") + &at("Chrgs", "12 USD"), plain],
        [at("", "800 USD"), at("", "88 USD")],
    ] {
        assert!(reason(&statement("888", "", &transactions)).contains("do not add up"));
    }
    for (amount, transaction, expected) in [
        ("788", at("", "800") + &charge, " 80000"),
        ("788", at("", "800"), " 78800"),
        ("788", foreign, " 78800"),
        ("-57", at("", "45") + &charge + "<RtrInf/>", " 4500"),
    ] {
        assert!(paid(&statement(amount, "", &[transaction]))[0].ends_with(expected), "{expected}");
    }
}

#[test]
fn every_form_and_date_gives_the_same_row() {
    let plain = statement("5", "", &[]);
    let form = |message, own| plain.replace("BkToCstmrStmt", message).replace("Stmt>", own);
    for file in [
        form("BkToCstmrAcctRpt", "Rpt>"),
        form("BkToCstmrDbtCdtNtfctn", "Ntfctn>").replace("BookgDt", "ValDt"),
        within("Envelope/Body", &plain),
        plain.replace('<', "<c:").replace("<c:/", "</c:"),
        plain.replace("03-01", "03-01Z"),
        plain.replace("03-01", "03-01-05:00"),
        plain.replace("<Dt>2026-03-01</Dt>", "<DtTm>2026-03-01T23:30:00.5+01:00</DtTm>"),
    ] {
        let facts = facts(&read_as(&file, &with_map("camt.053")).unwrap());
        assert_eq!(facts, ["X/2026-03-01/e/1 bank-payers-EUR>bank-EUR 500"], "{file}");
    }
}
