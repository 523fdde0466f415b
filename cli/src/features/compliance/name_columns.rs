//! Tells from the header of a customer file which columns hold names.

use std::collections::BTreeMap;

use tributary_csv::{StringRecord, trimmed};

/// Titles of the customer's own name. All titles here are written as [`key`] returns them.
const OWN: [&str; 8] = [
    "displayname",
    "fullname",
    "name",
    "legalname",
    "customername",
    "clientname",
    "companyname",
    "businessname",
];
/// A title that contains one of these words may hold another name.
const FURTHER: [&str; 8] =
    ["name", "alias", "aka", "holder", "owner", "company", "beneficiary", "director"];
/// The parts of a person's name, in the order in which they are joined.
const PARTS: [&[&str]; 3] = [
    &["firstname", "givenname", "forename", "vorname"],
    &["middlename", "patronymic"],
    &["lastname", "familyname", "surname", "nachname"],
];

/// The columns whose cells together are one name.
pub struct NameColumns {
    pub columns: Vec<usize>,
    /// Every row needs a name of the customer itself. One such as `bank_name` is not enough.
    pub is_own: bool,
}

/// Returns `None` if the header lacks one of the `given` titles, or the customer's own name.
pub fn find(header: &StringRecord, given: &[String]) -> Option<Vec<NameColumns>> {
    let keys: Vec<_> = header.iter().map(key).collect();
    if given.is_empty() {
        return Some(usual(&keys)).filter(|all| all.iter().any(|it| it.is_own));
    }
    let mut all = Vec::new();
    for title in given {
        let before = all.len();
        all.extend(titled(&keys, title).map(|column| vec![column]));
        if all.len() == before {
            let parts = title.split('+').map(|part| titled(&keys, part).next());
            all.push(parts.collect::<Option<_>>()?);
        }
    }
    Some(all.into_iter().map(|columns| NameColumns { columns, is_own: true }).collect())
}

/// Returns a title in lower case, without the gaps between its words.
fn key(title: &str) -> String {
    trimmed(title).replace([' ', '\u{a0}', '\r', '\n', '_', '-', '.'], "").to_lowercase()
}

fn titled(keys: &[String], title: &str) -> impl Iterator<Item = usize> {
    let wanted = key(title);
    (0..keys.len()).filter(move |column| keys[*column] == wanted)
}

fn usual(keys: &[String]) -> Vec<NameColumns> {
    let own = OWN.iter().flat_map(|title| titled(keys, title));
    let mut all: Vec<_> = own.map(|it| NameColumns { columns: vec![it], is_own: true }).collect();
    // The rest of a title, such as `spouse` in `spouse_first_name`, tells whose part it is. A
    // repeated title belongs to another person.
    let mut people = BTreeMap::<_, Vec<[Option<usize>; 3]>>::new();
    for (column, key) in keys.iter().enumerate().filter(|it| !OWN.contains(&it.1.as_str())) {
        let key = key.replace("names", "name").replace("(s)", "");
        let word_in = |part: usize| Some((part, PARTS[part].iter().find(|it| key.contains(**it))?));
        if let Some((part, word)) = (0..PARTS.len()).find_map(word_in) {
            let alike = people.entry(key.replace(word, "")).or_default();
            if alike.last().is_none_or(|it| it[part].is_some()) {
                alike.push([None; 3]);
            }
            alike.last_mut().expect("it is not empty")[part] = Some(column);
        } else if FURTHER.iter().any(|it| key.contains(it)) && !key.ends_with("id") {
            all.push(NameColumns { columns: vec![column], is_own: false });
        }
    }
    for (whose, alike) in people {
        // Beside only a first name or only a surname, `name` is the other of the two.
        let other = titled(keys, &format!("{whose}name")).next();
        for [first, middle, last] in alike {
            let is_own = matches!(&*whose, "" | "customer") && first.and(last).is_some();
            let parts = [first.or(other), middle, last.or(first.and(other))];
            all.push(NameColumns { columns: parts.into_iter().flatten().collect(), is_own });
        }
    }
    all
}
