//! Sanctions lists. Each name of an accepted list finds its own entry.

use tributary_screening::{List, Lists, Name, Screener};

/// OFAC's two files, with a byte 0 between them.
pub(crate) fn check(bytes: &[u8]) {
    let mut files = bytes.splitn(2, |it| *it == 0);
    let Ok(list) = List::parse(files.next().unwrap_or_default()) else { return };
    let list = files.next().and_then(|alt| list.clone().with_aliases(alt).ok()).unwrap_or(list);
    let screener = Screener::new(&list);
    for entry in list.entries() {
        for text in &entry.names {
            let found = screener.screen(&Name::new(text).expect("the list has checked it"), 100);
            assert!(found.iter().any(|it| it.entry == entry), "{text}");
        }
    }
}

pub(crate) fn samples() -> Vec<Vec<u8>> {
    let empty = ",-0- ".repeat(7);
    let sdn = format!(
        "7,\"AL-NUR, J. Борис\",individual,A{empty},\"DOB 1960\"\r\n9,L.X.C. 2,-0- ,B{empty},-0- \r\n\x1a"
    );
    vec![format!("{sdn}\u{0}7,1,aka,\"محمد 明\",-0- \r\n\x1a").into_bytes(), sdn.into_bytes()]
}

/// A file of any form. A second copy of it changes nothing.
pub(crate) fn any_list(bytes: &[u8]) {
    let Ok(lists) = Lists::parse(&[("list", bytes)]) else { return };
    for party in lists.parties() {
        for text in &party.entry.names {
            let found = lists.screen(&Name::new(text).expect("the list has checked it"), 100);
            assert!(found.iter().any(|it| it.party == party), "{text}");
        }
    }
    match Lists::parse(&[("list", bytes), ("copy", bytes)]) {
        Ok(twice) => assert_eq!(twice.digest(), lists.digest()),
        Err(error) => assert!(error.reason.contains("more than"), "{error}"),
    }
}

pub(crate) fn all_forms() -> Vec<Vec<u8>> {
    let ofac: [(&str, &[u8]); 3] =
        [("sdn", b"7,Bo Lind,,A,,,,,,,,x\n"), ("alt", b"7,1,aka,Al Ek,\n"), ("comments", b"7,y\n")];
    vec![
        crate::import_forms::zip(&ofac),
        ofac[0].1.to_vec(),
        include_bytes!("../../crates/screening/tests/forms/eu-earlier.xml").to_vec(),
        include_bytes!("../../crates/screening/tests/forms/eu.csv").to_vec(),
        include_bytes!("../../crates/screening/tests/forms/eu.xml").to_vec(),
        include_bytes!("../../crates/screening/tests/forms/ofac-advanced.xml").to_vec(),
        include_bytes!("../../crates/screening/tests/forms/ofac-enhanced.xml").to_vec(),
        include_bytes!("../../crates/screening/tests/forms/ofac.xml").to_vec(),
        include_bytes!("../../crates/screening/tests/forms/uk-ofsi.csv").to_vec(),
        include_bytes!("../../crates/screening/tests/forms/uk.csv").to_vec(),
        include_bytes!("../../crates/screening/tests/forms/uk.xml").to_vec(),
        include_bytes!("../../crates/screening/tests/forms/un.xml").to_vec(),
    ]
}
