//! The reader of OFAC's files, and the matcher's errors on labelled names.

#![cfg(test)]

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use tributary_screening::{
    Kind, List, Lists, Name, NameError, Screener, THRESHOLD_DEFAULT, THRESHOLD_MIN, score,
};
use tributary_testing::needs;

const SDN: &[u8] = b"7,\"KOVALENKO, Boris Petrovich\",\"individual\",\"A] [B\",-0- ,-0- ,-0- ,-0- ,-0- ,-0- ,-0- ,\"DOB 1960.\"\r\n\
    9,\"CAF\xc9 NORTE, S.A.\",-0- ,\"A\",-0- ,-0- ,-0- ,-0- ,-0- ,-0- ,-0- ,-0- \r\n\x1a";
const ALT: &[u8] = b"7,1,\"aka\",\"MANSUR, Muhammad Karim\",-0- \r\n\x1a";

type Row = BTreeMap<String, String>;

fn name(text: &str) -> Name {
    Name::new(text).expect("a name")
}

fn rows(file: &str) -> Option<Vec<Row>> {
    let path = needs::shared(&format!("data/consortium/names/{file}"))?;
    let mut reader = csv::Reader::from_path(path).expect("a file");
    let header = reader.headers().expect("a header").clone();
    let row = |it: csv::StringRecord| {
        header.iter().map(Into::into).zip(it.iter().map(Into::into)).collect()
    };
    Some(reader.records().map(|it| row(it.expect("a row"))).collect())
}

fn ofac() -> Option<List> {
    let folder = needs::shared("data/consortium/sanctions")?;
    let [sdn, alt] =
        ["ofac-sdn.csv", "ofac-alt.csv"].map(|it| std::fs::read(folder.join(it)).expect("a file"));
    Some(List::parse(&sdn).and_then(|it| it.with_aliases(&alt)).expect("OFAC's files"))
}

#[test]
fn a_listed_party_is_found_in_any_script_and_spelling() {
    let list = List::parse(SDN).unwrap().with_aliases(ALT).unwrap();
    let screener = Screener::new(&list);
    let found =
        |text| screener.screen(&name(text), THRESHOLD_DEFAULT).first().map(|it| it.entry.number);
    for text in [
        "Boris Kovalenko",
        "Борис Петрович Коваленко",
        "Dr. Borys Kowalenko",
        "BorisPetrovich Kova\u{200b}lenko",
        "ＢＯＲＩＳ Kovalneko",
        "محمد كريم منصور",
        "Mohammad Kareem Mansour",
    ] {
        assert_eq!(found(text), Some(7), "{text}");
    }
    assert_eq!(found("Cafe Norte Ltd"), Some(9));
    for text in ["Boris", "Olga Kovalenko", "Boris Ivanovich Kovalenko", "Cafe Sur SA", "S.A."] {
        assert_eq!(found(text), None, "{text}");
    }
    assert_eq!(Name::new(" -- "), Err(NameError::Empty));
    assert_eq!(Name::new(&"ab ".repeat(65)), Err(NameError::TooLong));
}

#[test]
fn long_remarks_continue_in_the_comments() {
    let start = "x".repeat(999);
    for (last, rest) in [("a", "b"), (" ", "b"), ("a", " b")] {
        let sdn = String::from_utf8_lossy(SDN).replace("DOB 1960.", &format!("{start}{last}"));
        let list = List::parse(sdn.replace('\u{fffd}', "E").as_bytes()).unwrap();
        let list = list.with_comments(format!("7,\"{rest}\"\r\n").as_bytes()).unwrap();
        assert_eq!(list.entries().next().unwrap().remarks, format!("{start}{last}{rest}"));
    }
}

#[test]
fn a_wrong_file_is_refused_and_a_changed_entry_has_another_fingerprint() {
    let list = List::parse(SDN).unwrap();
    let error = |result: Result<List, _>| {
        result.map_err(|it: tributary_screening::ListError| it.to_string()).unwrap_err()
    };
    assert_eq!(error(List::parse(b"\x1a")), "it has no rows");
    assert_eq!(error(List::parse(ALT)), "row 1: it has 5 fields, and OFAC's sdn.csv has 12");
    assert!(error(List::parse(&SDN[..SDN.len() - 30])).starts_with("row 2"));
    assert!(error(list.clone().with_aliases(b"8,1,aka,X,-0-\n")).contains("no entry 8"));
    let fingerprints = |list: &List| Vec::from_iter(list.entries().map(|it| it.fingerprint()));
    let (before, after) = (fingerprints(&list), fingerprints(&list.with_aliases(ALT).unwrap()));
    assert!(before[0] != after[0] && before[1] == after[1]);
}

#[test]
fn a_wrong_file_is_one_that_is_cut_anywhere_but_not_one_that_was_saved_again() {
    let list = List::parse(SDN).unwrap();
    assert!(list.has_end_marks());
    assert!((0..SDN.len()).all(|end| List::parse(&SDN[..end]).is_err()));
    assert!((0..ALT.len()).all(|end| list.clone().with_aliases(&ALT[..end]).is_err()));
    let saved = "\u{feff}7;1;aka;MANSUR, Muhammad Karim;-0- \n\x1a;;;;\n;;;;\n";
    let whole = list.clone().with_aliases(ALT).unwrap();
    assert_eq!(list.clone().with_aliases(saved.as_bytes()), Ok(whole));
    assert!(!list.clone().with_aliases(b"7,1,aka,Own,\n").unwrap().has_end_marks());
    for (file, error) in [
        (&*",".repeat(2 << 20), "row 1: this row has more than"),
        ("7,1,aka,Own,remar", "row 1: the file ends within this row"),
        ("7,1,aka,A,\"x\n7,2,aka,B,y\"\n\x1a", "row 1: a cell in quotation marks"),
        ("7,1,A\n7,2,aka,B,y\n\x1a", "row 1: it has 3 fields"),
        ("<?xml version='1.0'?>", "row 1: this is XML"),
    ] {
        let found = list.clone().with_aliases(file.as_bytes()).unwrap_err().to_string();
        assert!(found.starts_with(error), "{found}");
    }
}

/// Prints precision and recall, and returns F1.
fn f1(title: &str, pairs: &[&Row], is_match: impl Fn(&Row) -> bool) -> f64 {
    let count = |label: &str, found| {
        pairs.iter().filter(|it| it["is_match"] == label && is_match(it) == found).count() as f64
    };
    let (right, false_alarms, missed) =
        (count("true", true), count("false", true), count("true", false));
    let (precision, recall) = (right / (right + false_alarms), right / (right + missed));
    let f1 = 2.0 * precision * recall / (precision + recall);
    println!(
        "{title}: precision {precision:.3}, recall {recall:.3}, F1 {f1:.3} ({right} right, {false_alarms} false, {missed} missed)"
    );
    f1
}

fn matches(pair: &Row) -> bool {
    let kind = if pair["schema"] == "Person" { Kind::Person } else { Kind::Organization };
    score(&name(&pair["name1"]), &name(&pair["name2"]), kind) >= THRESHOLD_DEFAULT
}

/// Transliterated, in lower case, with the words sorted.
fn baseline(similarity: fn(&str, &str) -> f64) -> impl Fn(&Row) -> bool {
    let plain = |text: &str| {
        let text = any_ascii::any_ascii(text).to_lowercase();
        let mut words: Vec<_> =
            text.split(|it: char| !it.is_alphanumeric()).filter(|it| !it.is_empty()).collect();
        words.sort_unstable();
        words.join(" ")
    };
    move |pair| similarity(&plain(&pair["name1"]), &plain(&pair["name2"])) >= 0.85
}

/// The first, third, fifth row and so on. Change the matcher only with these in view.
#[test]
fn errors_on_the_half_for_tuning() {
    let Some(all) = rows("name-pairs.csv") else { return };
    let pairs: Vec<_> = all.iter().step_by(2).collect();
    for pair in pairs.iter().filter(|it| matches(it) != (it["is_match"] == "true")) {
        println!("{}: {} | {}", pair["is_match"], pair["name1"], pair["name2"]);
    }
    assert!(f1("tuning", &pairs, matches) > 0.8);
}

#[test]
fn on_the_other_half_it_beats_both_baselines() {
    let Some(all) = rows("name-pairs.csv") else { return };
    let key = |it: &Row| BTreeSet::from([it["name1"].to_lowercase(), it["name2"].to_lowercase()]);
    let tuned: BTreeSet<_> = all.iter().step_by(2).map(key).collect();
    let half: Vec<_> = all.iter().skip(1).step_by(2).collect();
    let unseen: Vec<_> = half.iter().copied().filter(|it| !tuned.contains(&key(it))).collect();
    for pairs in [half, unseen] {
        println!("{} pairs", pairs.len());
        let own = f1("Tributary", &pairs, matches);
        assert!(own > f1("Jaro-Winkler", &pairs, baseline(strsim::jaro_winkler)));
        assert!(own > f1("Levenshtein", &pairs, baseline(strsim::normalized_levenshtein)));
    }
}

#[test]
fn at_most_12_of_1000_unlisted_people_are_flagged() {
    let (Some(list), Some(people)) = (ofac(), rows("not-listed-people.csv")) else { return };
    assert_eq!((list.name_count(), people.len()), (20_886, 1_000));
    let (screener, began, mut flagged, mut hits) = (Screener::new(&list), Instant::now(), 0, 0);
    for person in people.iter().map(|it| &it["full_name"]) {
        let found = screener.screen(&name(person), THRESHOLD_DEFAULT);
        hits += found.len();
        if let Some(best) = found.first() {
            println!("{person} | {} | {}", best.listed_name, best.score);
            flagged += 1;
        }
    }
    println!("{flagged} flagged, with {hits} hits, in {:?}", began.elapsed());
    assert!(flagged <= 12);
}

#[test]
fn the_index_finds_what_scoring_every_name_finds() {
    let (Some(list), Some(pairs)) = (ofac(), rows("name-pairs.csv")) else { return };
    let screener = Screener::new(&list);
    let all: Vec<_> =
        list.entries().flat_map(|it| it.names.iter().map(move |text| (it, name(text)))).collect();
    for (entry, listed) in all.iter().step_by(7) {
        let found = screener.screen(listed, 100);
        assert!(found.iter().any(|it| it.entry == *entry), "{:?}", entry.names);
    }
    let forms = [
        "Mwalimu Viktor Zolotov",
        "Bank Melli Iran Dubai",
        "Islamic Republic of Iran Shipping L",
        "عبدالرحمن ياسين",
    ];
    for text in pairs.iter().step_by(20).map(|it| it["name1"].as_str()).chain(forms) {
        let own = name(text);
        let alike = all.iter().filter(|it| score(&own, &it.1, it.0.kind) >= THRESHOLD_MIN);
        let found = screener.screen(&own, THRESHOLD_MIN).into_iter().map(|it| it.entry.number);
        assert_eq!(BTreeSet::from_iter(found), alike.map(|it| it.0.number).collect(), "{text}");
    }
}

#[test]
fn places_cuts_and_titles_hide_nobody_and_flag_no_stranger() {
    let list = list_of([
        (1, "", "NORVEX MARITIME TRADING"),
        (2, "", "HALVERTON PETROCHEMICAL ENGINEERING AND CONSTRUCTION"),
        (3, "individual", "VORONTAL, Igor Pavlovich"),
        (4, "individual", "AL-KARIMI, Samir Fadi Nabil"),
        (5, "", "TELMAX"),
        (6, "", "SAMIR"),
        (7, "individual", "نور الدين منصور"),
    ]);
    let screener = Screener::new(&list);
    for (entry, texts) in [
        (Some(1), "Norvex Maritime Trading Ras Al Khaimah|Norvex (Hong Kong) Maritime Trading"),
        (Some(2), "Halverton Petrochemical Engineering|The Halverton Petrochemical Enginee"),
        (Some(3), "Herr Igor Vorontal|Mwalimu Igor Vorontal|Arq. Igor Worontal|Igor Vorontal-san"),
        (Some(4), "سمير فادي نبيل الكريمي|السيد ﺳﻤﻴﺮ فـادي الكَريمي"),
        (Some(5), "Telmax Dubai"),
        (Some(7), "Noureddine Mansour|نورالدین منصور"),
        (None, "Baltic Maritime Trading|Halverton Petrochemical|Telmax Foods Ltd|Samir Haddad"),
        (None, "Herr Vorontal|Frau Olga Vorontal|Oleg Pavlovich Vorontal|سمير فؤاد نبيل الكرخي"),
    ] {
        for text in texts.split('|') {
            let found = screener.screen(&name(text), THRESHOLD_DEFAULT);
            assert_eq!(found.first().map(|it| it.entry.number), entry, "{text}");
        }
    }
}

/// From numbers, kinds and names.
fn list_of(entries: impl IntoIterator<Item = (u32, &'static str, impl std::fmt::Display)>) -> List {
    let rows = entries.into_iter().map(|it| format!("{},\"{}\",{},,,,,,,,,\n", it.0, it.2, it.1));
    List::parse(String::from_iter(rows).as_bytes()).expect("a list")
}

/// `forms` must find the entries of their numbers. Change the matcher only with the even ones in view.
fn assert_found(screener: &Screener<'_>, what: &str, percent: usize, forms: &[(u32, String)]) {
    for (rest, half) in [(0, "tuning"), (1, "other")] {
        let forms = Vec::from_iter(forms.iter().filter(|it| it.0 % 2 == rest));
        let forms = forms.iter().step_by(forms.len().div_ceil(500));
        let all = forms.len();
        let found = forms.filter(|(number, text)| {
            screener
                .screen(&name(text), THRESHOLD_DEFAULT)
                .iter()
                .any(|it| it.entry.number == *number)
        });
        let found = found.count();
        println!("{what}, {half} half: {found} of {all}");
        assert!(found * 100 >= all * percent, "{what}");
    }
}

#[test]
fn listed_names_are_found_with_a_city_cut_or_with_a_title() {
    let Some(list) = ofac() else { return };
    let screener = Screener::new(&list);
    let of =
        |kind| list.entries().filter(move |it| it.kind == kind).map(|it| (it.number, &it.names[0]));
    let cities = ["Dubai", "Hong Kong", "São Paulo", "Frankfurt am Main", "Москва"].iter().cycle();
    let placed =
        of(Kind::Organization).zip(cities).map(|(it, city)| (it.0, format!("{} {city}", it.1)));
    assert_found(&screener, "city", 95, &Vec::from_iter(placed));
    let long = of(Kind::Organization).filter(|it| it.1.chars().count() > 35);
    let cut = long.map(|it| (it.0, it.1.chars().take(35).collect()));
    assert_found(&screener, "cut", 95, &Vec::from_iter(cut));
    // The matcher does not know the last two.
    let titles = ["Herr", "Madame", "Dipl.-Ing.", "Señora", "Господин", "Arq.", "Mwalimu"];
    let titled = of(Kind::Person).zip(titles.iter().cycle()).filter_map(|(it, title)| {
        let (surname, given) = it.1.split_once(", ")?;
        Some((it.0, format!("{title} {} {surname}", given.split(' ').next()?)))
    });
    assert_found(&screener, "title", 95, &Vec::from_iter(titled));
}

#[test]
fn the_arabic_spellings_of_the_un_find_its_latin_names() {
    let Some(path) = needs::shared("data/published/sanctions/un.xml") else { return };
    let (mut latin, mut arabic) = (Vec::new(), Vec::new());
    // Without aliases, an entry has only its Latin name and the original one.
    let xml = std::fs::read_to_string(path).unwrap().replace("ALIAS_NAME", "UNUSED");
    let lists = Lists::parse(&[("un.xml", xml.as_bytes())]).unwrap();
    for entry in lists.parties().iter().map(|it| &it.entry).filter(|it| it.kind == Kind::Person) {
        latin.push((entry.number, "individual", &entry.names[0]));
        let is_arabic = |name: &&String| name.contains(|it| matches!(it, '\u{600}'..='\u{6ff}'));
        // The longest is the whole field.
        let original = entry.names[1..].iter().filter(is_arabic).max_by_key(|it| it.len());
        arabic.extend(original.map(|it| (entry.number, it.clone())));
    }
    assert_found(&Screener::new(&list_of(latin)), "Arabic", 75, &arabic);
}

#[test]
fn the_published_lists_are_read_as_one_folder() {
    let Some(folder) = needs::shared("data/published/sanctions") else { return };
    let lists = Lists::read(&[folder]).unwrap();
    let expected = [
        "EU sampleeu: 6 entries, 15 names, of 2020-04-15",
        "OFAC sdn: 8 entries, 33 names, of 2020-04-22",
        "UK samplehmt: 6 entries, 10 names, of 2020-04-27",
        "UN un: 1003 entries, 4156 names, of 2026-02-27",
    ];
    assert_eq!(Vec::from_iter(lists.publications().iter().map(ToString::to_string)), expected);
    assert_eq!(lists.parties().len(), 1_023);
    assert!(!lists.screen(&name("Qasim Sulaimani"), 100).is_empty());
}
