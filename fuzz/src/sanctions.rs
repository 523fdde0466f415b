//! OFAC's two files, with a byte 0 between them. Each name of an accepted list finds its own entry.

use tributary_screening::{List, Name, Screener};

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
