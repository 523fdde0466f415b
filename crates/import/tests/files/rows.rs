//! A row says exactly what the header says, or is bad.

use tributary_import::limits::{CELL_BYTES_MAX, ROW_BYTES_MAX};
use tributary_import::rows::{open, write_bad};
use tributary_import::source::Form;

use crate::{HEADER, assert_refused, facts, read};

#[test]
fn bad_rows_are_named_by_line_and_column() {
    let first = "a,t,c1,m1,5,GBP,payment\n";
    for (row, column, reason) in [
        ("b,t,c1,m1,12.50,GBP,payment", "amount_minor", "use --map decimal"),
        ("b,t,c1,m1,0,GBP,payment", "amount_minor", "not above zero"),
        ("b,t,m1,c1,-5,GBP,refund", "amount_minor", "not above zero"),
        ("b,t,c1,m1,1208925819614629174706177,GBP,payment", "amount_minor", "limit"),
        ("b,t,c1,m1,5,£,payment", "currency", "three capital letters"),
        ("b,t,c1,m1,5,GBP,gift", "kind", "neither payment nor refund"),
        ("b,t,c1,m1,5,GBP", "kind", "6 cells, the header has 7"),
        ("b,t,c1,m1,5,GBP,payment,x", "8", "8 cells, the header has 7"),
        (",t,c1,m1,5,GBP,payment", "reference", "1 to 128 bytes"),
        ("a,t,c1,m1,5,GBP,payment", "reference", "used on line 2"),
        ("1.23457E+11,t,c1,m1,5,GBP,payment", "reference", "rounded"),
        ("b,t,#N/A,m1,5,GBP,payment", "payer", "error of a formula"),
        ("b,t, \"c1\",m1,5,GBP,payment", "payer", "still in quotation marks"),
        ("b,t,,m1,5,GBP,payment", "payer", "1 to 200 characters"),
        ("b,t,issuer,m1,5,GBP,payment", "payer", "by which money enters"),
        ("b,t,x,x,5,GBP,payment", "payee", "pays itself"),
        ("b,t,m1,m2,5,GBP,payment", "payer", "m1 is a merchant on line 2"),
        ("b,t,c1,m2,5,EUR,payment", "currency", "not the GBP of c1 on line 2"),
    ] {
        let rows = read(format!("{HEADER}{first}{row}")).unwrap();
        let said = rows.bad.first().map(ToString::to_string).unwrap_or_default();
        assert!(said.starts_with(&format!("line 3, column {column}: ")), "{row}: {said}");
        assert!(said.contains(reason), "{said}");
        assert_eq!((rows.rows.len(), rows.parties.len()), (1, 2), "{row}");
    }
}

#[test]
fn a_comma_in_an_amount_makes_the_row_bad() {
    let split = "line 2, column amount_minor: 1,250 may be one amount";
    for (more_columns, wrong, good, expected) in [
        ("", "1,250", "9, ,", "line 2, column 8: 8 cells, the header has 7 columns"),
        (",,", "1,250", "9,thanks", split),
        (",note", "1,250,", "9,250", split),
    ] {
        let header = "reference,time,payer,payee,currency,kind,amount_minor";
        let rows = format!("a,t,c,m,GBP,payment,{wrong}\nb,t,c,m,gbp,payment,{good}\n");
        let parsed = read(format!("{header}{more_columns}\n{rows}")).unwrap();
        assert!(parsed.bad[0].to_string().starts_with(expected), "{}", parsed.bad[0]);
        assert_eq!((parsed.bad.len(), parsed.rows[0].amount.get()), (1, 9));
    }
}

#[test]
fn lines_are_counted_and_no_quotation_mark_swallows_a_payment() {
    for end in ["\n", "\r\n", "\r"] {
        let file = |notes: [&str; 3]| {
            let rows = (0..).zip(notes).map(|(n, it)| format!("r{n},t,c,m,5,GBP,payment,{it}\n"));
            let rows: String = rows.collect();
            read(format!("\u{feff}\"Title\n{},note\n\n{rows}", HEADER.trim()).replace('\n', end))
        };
        let lines = |notes| file(notes).unwrap().rows.iter().map(|it| it.line).collect::<Vec<_>>();
        assert_eq!(lines(["\"Best\" cake", "12\"", "\"a \"\"b\"\"\""]), [4, 5, 6]);
        assert_eq!(lines(["\"two,\nlines\"", "", ""]), [4, 6, 7]);
        for (notes, line) in [
            (["", "\"Best cake", ""], 5),
            (["", "", "\"Best cake"], 6),
            (["\"Best cake", "", "\"quoted\""], 4),
            (["\"Best cake", "12\"", ""], 4),
        ] {
            assert_refused(
                file(notes),
                &format!("line {line}: this quotation mark is never closed"),
            );
        }
    }
}

#[test]
fn a_header_names_each_column_once() {
    let row = "a,t,c1,m1,5,GBP,payment\n";
    for (file, expected) in [
        ("Title\nreference;payer;payee;currency;kind\n", "line 2: column amount_minor is missing"),
        (row, "line 1: there is no header with the columns reference, payer"),
        (&HEADER.replace("time", "Payer"), "line 1: columns 2 and 3 are both named"),
        (&format!("{row}{HEADER}"), "line 1: this looks like a row, but the header is on line 2"),
        ("\u{feff}\r\n", "the file is empty"),
    ] {
        assert_refused(read(file), expected);
    }
}

#[test]
fn what_is_above_a_limit_is_refused() {
    let with_time = |time: String| read(format!("{HEADER}a,{time},c,m,5,GBP,payment\n"));
    assert_eq!(facts(&with_time("x".repeat(CELL_BYTES_MAX)).unwrap()), ["a c>m 5"]);
    assert_refused(with_time("x".repeat(CELL_BYTES_MAX + 1)), "line 2: a cell has more than");
    assert_refused(with_time(",".repeat(2 * ROW_BYTES_MAX)), "line 2: this row has more than");
    assert_refused(with_time(format!("\"{}", "\n".repeat(2 * ROW_BYTES_MAX))), "line 2: this quot");
    let sparse = tempfile::NamedTempFile::new().unwrap();
    sparse.as_file().set_len(1 << 32).unwrap();
    assert!(format!("{:#}", open(sparse.path(), false).unwrap_err()).contains("divide it"));
}

#[test]
fn a_file_of_bad_rows_runs_no_formula_and_can_be_imported_once_it_is_corrected() {
    let directory = tempfile::tempdir().unwrap();
    let paths = ["in", "bad", "still-bad"].map(|name| directory.path().join(name));
    let rows = "a,t,c,m,5,GBP,payment\n=b,t,c,m,five,GBP,payment\n";
    std::fs::write(&paths[0], format!("{HEADER}{rows}").replace(',', ";")).unwrap();
    for pair in paths.windows(2) {
        let bad = read(std::fs::read(&pair[0]).unwrap()).unwrap().bad;
        write_bad(&pair[1], &mut open(&pair[0], true).unwrap(), &Form::default(), &bad).unwrap();
    }
    let text = std::fs::read_to_string(&paths[2]).unwrap();
    assert!(text.starts_with(&format!("line,column,reason,{HEADER}2,amount_minor,")), "{text}");
    assert!(text.contains(",'=b,"), "{text}");
    assert_eq!(facts(&read(text.replace(",five,", ",5,")).unwrap()), ["=b c>m 5"]);
}
