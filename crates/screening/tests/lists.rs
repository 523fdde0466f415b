//! Reads several lists at once. Each file in `forms/` has the same invented person.

#![cfg(test)]

use std::fs;
use std::io::{self, Cursor, Write as _};
use std::path::{Path, PathBuf};

use tributary_screening::{Entry, Kind, List, Lists, Name};

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/forms")
}

fn form(name: &str) -> String {
    fs::read_to_string(folder().join(name)).expect("a file")
}

fn parse(file: impl AsRef<[u8]>) -> Result<Lists, String> {
    Lists::parse(&[("list", file.as_ref())]).map_err(|it| it.reason)
}

fn zip(files: &[(&str, &[u8])]) -> Vec<u8> {
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, bytes) in files {
        zip.start_file(*name, zip::write::SimpleFileOptions::default()).expect("memory");
        zip.write_all(bytes).expect("memory");
    }
    zip.finish().expect("memory").into_inner()
}

#[test]
fn every_form_gives_the_party_and_no_cut_within_a_row_goes_unnoticed() {
    for path in Lists::files(&[folder()]).unwrap() {
        let (name, text) = (path.file_name().unwrap().to_str().unwrap(), fs::read(&path).unwrap());
        let lists = parse(&text).unwrap();
        let (entry, list) = (&lists.parties()[0].entry, &lists.publications()[0]);
        assert!(name.starts_with(&list.source.as_str().to_lowercase()), "{name}");
        assert!(list.to_string().ends_with(": 1 entries, 2 names, of 2026-09-07"), "{name}");
        assert_eq!((entry.number, entry.kind), (7007, Kind::Person), "{name}");
        assert_eq!(entry.names, ["Igor Vorontal", "Bo Lind"], "{name}");
        assert!(entry.programs.ends_with("TEST") && entry.remarks.contains("1960"), "{name}");
        assert!(lists.warnings().is_empty(), "{name}");
        for cut in (0..text.len() - 1).map(|end| &text[..end]) {
            let Ok(lists) = parse(cut) else { continue };
            assert!(name.ends_with("csv") && lists.parties().len() == 1, "{name}");
            assert!(cut.ends_with(b"\n") || !lists.warnings().is_empty(), "{name}");
        }
    }
}

#[test]
fn each_list_gives_its_own_hit_and_the_digest_follows_only_the_parties() {
    let texts = ["ofac.xml", "un.xml", "eu.xml", "uk-ofsi.csv"].map(|it| (it, form(it)));
    let mut files = texts.each_ref().map(|it| (it.0, it.1.as_bytes()));
    let lists = Lists::parse(&files).unwrap();
    assert_eq!(lists.screen(&Name::new("Igor Vorontal").unwrap(), 100).len(), 4);
    files.reverse();
    assert_eq!(Lists::parse(&[files[0], ("all", &zip(&files))]).unwrap().digest(), lists.digest());
    let digest = |text: String| parse(text).unwrap().digest();
    assert_eq!(digest(form("uk.xml")), digest(form("uk.csv").replace("2026", "2025")));
    assert_ne!(digest(form("uk.xml")), digest(form("uk.csv").replace("Bo", "Al")));
}

#[test]
fn a_field_with_several_names_gives_each() {
    let lists =
        parse(form("un.xml").replace("Bo Lind", "Al Ek; Bo Lind (a note) (Ян Эк)")).unwrap();
    let names = lists.parties()[0].entry.names[1..].join("|");
    assert_eq!(names, "Al Ek|Al Ek; Bo Lind (a note) (Ян Эк)|Bo Lind|Ян Эк");
}

#[test]
fn a_file_that_could_hide_a_party_is_refused() {
    let (un, packed) = (form("un.xml"), zip(&[("un.xml", form("un.xml").as_bytes())]));
    let mut flipped = packed.clone();
    let checksum = packed.windows(4).rposition(|it| it == b"PK\x01\x02").unwrap() + 16;
    for place in [14, checksum] {
        flipped[place] ^= 1;
    }
    for (read, error) in [
        (parse("<html></html>"), "its root is \"html\""),
        (parse("id,name\n1,Bo Lind\n"), "no list of OFAC"),
        (parse("<export><sanc"), "before end of input"),
        (parse("<export></a\x1b>"), "`</a>` was found"),
        (parse("<export/>"), "it has no entries"),
        (parse("<export><sanctionEntity logicalId='7'/></export>"), "\"7\" has no name"),
        (parse(un.replace("7007", "")), "line 1: this entry has no id"),
        (parse(un.repeat(2)), "line 5: a second document"),
        (
            parse(form("ofac-enhanced.xml").replace(" id", " action='remove' id")),
            "only the changes",
        ),
        (parse(format!("a,b,c\n{}", form("uk.csv"))), "line 1: this row is above the header"),
        (parse("7,1,aka,Bo Lind,\n"), "sdn.csv has 12"),
        (parse("7,more\n"), "no file has the entries"),
        (parse(zip(&[("inner", &packed)])), "within another"),
        (parse(zip(&[])), "has no list"),
        (parse(flipped), "checksum"),
    ] {
        let found = read.unwrap_err();
        assert!(found.contains(error), "{found}");
    }
    assert!((0..packed.len()).all(|end| parse(&packed[..end]).is_err()));
    let two = zip(&[("a", &[0; 60]), ("b", &[0; 60])]);
    let unpacked = tributary_csv::archive::for_each_file::<io::Error>(&two, 100, |_, _| Ok(()));
    assert_eq!(unpacked.unwrap_err().kind(), io::ErrorKind::FileTooLarge);
}

#[test]
fn ofacs_files_join_in_any_order_and_keep_their_released_fingerprints() {
    let mut files: [(&str, &[u8]); 7] = [
        ("sdn", b"7,Bo Lind,individual,A,,,,,,,,born\n\x1a"),
        ("alt", b"7,1,aka,Al Ek,\n\x1a"),
        ("cons", b"9,Telmax,,B,,,,,,,,\n\x1a"),
        ("cons_alt", b"9,2,aka,Norvex,\n\x1a"),
        ("comments", b"7,in 1960\n"),
        ("add", b"7,1,High St,Leeds,UK,\n\x1a"),
        ("copy", b"7,1,aka,Al Ek,\n\x1a"),
    ];
    let alone =
        [0, 2].map(|it| List::parse(files[it].1).unwrap().with_aliases(files[it + 1].1).unwrap());
    let expected = Vec::from_iter(alone.iter().flat_map(List::entries).map(Entry::fingerprint));
    assert_eq!(&blake3::Hash::from(expected[0]).to_hex()[..16], "e2988ec72484e72a");
    for _ in 0..files.len() {
        files.rotate_left(1);
        let lists = Lists::parse(&files).unwrap();
        assert_eq!(Vec::from_iter(lists.parties().iter().map(|it| it.fingerprint)), expected);
        assert_eq!(
            (&*lists.parties()[0].entry.remarks, lists.warnings().len()),
            ("born in 1960", 0)
        );
    }
}

#[test]
fn a_folder_is_read_whole_and_a_future_date_is_not_believed() {
    let folder = tempfile::tempdir().unwrap();
    let read = || Lists::read(&[folder.path().into()]);
    fs::write(folder.path().join("un.xml.part"), "<CONS").unwrap();
    assert_eq!(read().unwrap_err().reason, "the folder has no list");
    fs::write(folder.path().join("0907-FULL.xml"), form("eu.xml").replace("2026", "2926")).unwrap();
    assert_eq!(read().unwrap().publications()[0].to_string(), "EU full: 1 entries, 2 names");
    fs::create_dir(folder.path().join("more")).unwrap();
    assert!(read().unwrap_err().reason.contains("\"more\" in it is no file"));
}
