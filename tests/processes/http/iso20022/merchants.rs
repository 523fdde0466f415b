//! A merchant as the debtor, and what the creditor's statement shows of its transfer.

use std::fs;

use serde_json::json;

use super::messages::{Transfer, give_back, transfers, uetr};
use super::{Bank, all, to_bob};
use crate::cluster::scratch;
use crate::statements::check_schema;

pub fn a_merchant_pays_and_gets_returns(alpha: &Bank, bravo: &Bank) {
    alpha.open("merchants", "works", None, 1_000);
    for (kind, creditor, number) in [("customers", "kim", 40), ("merchants", "mill", 41)] {
        bravo.open(kind, creditor, Some("Roberta Miller"), 0);
        let order = transfers(&[Transfer { debtor: "works", creditor, ..to_bob(number, "3") }]);
        assert_eq!([(); 2].map(|()| alpha.status_of(&order)), ["ACSC"; 2]);
        bravo.take("pacs.008", number);
        for (id, amount, status) in
            [("a", "1", "ACSC"), ("a", "1", "ACSC"), ("b", "2.01", "RJCT AM09")]
        {
            assert_eq!(bravo.status_of(&give_back(number, id, amount)), status, "{creditor} {id}");
        }
        alpha.take("pacs.004", number);
    }
    bravo.has("kim", 200);

    let path = "/v1/customers/kim/statement?format=camt.053";
    let statement = || bravo.api.get(path).is(200, &json!({})).text;
    let (xml, folder) = (statement(), scratch());
    let file = folder.path().join("statement.xml");
    fs::write(&file, &xml).unwrap();
    check_schema(&file, "schemas/camt.053.001.08.xsd");
    assert!(all(&xml, "UETR").contains(&uetr(40).as_str()), "{xml}");
    assert_eq!(bravo.api.send("DELETE", "/v1/customers/kim/payment-texts", &[], "").status, 204);
    let erased = statement();
    for text in ["<EndToEndId>e40<", "<Nm>Ann Ahlström<", "<Ustrd>rent &amp;"] {
        assert!(xml.contains(text) && !erased.contains(text), "{text}: {xml}");
    }
}
