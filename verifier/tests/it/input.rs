//! Wrong arguments, and files that are not quite a proof.

use std::fs;

use serde_json::{Value, json};
use tributary_verifier::files::FILE_BYTES_MAX;

use crate::world::{USER, World, header};

#[test]
fn wrong_arguments_end_in_a_sentence() {
    let world = World::new();
    world.write("proof", &world.block(header(USER, 7), &[0]));
    let fingerprint = format!("genesis proof --fingerprint={}", "0".repeat(64));
    for (line, code, part) in [
        ("--help", 0, "Usage: tributary-verify"),
        ("-V", 0, "tributary-verify 0."),
        ("-- genesis proof", 0, "proof: verified: certified by a quorum of chain 1 at block 7"),
        ("genesis", 2, "at least one proof"),
        ("genesis proof --epoch e", 2, "no option \"--epoch\""),
        ("genesis proof --state", 2, "--state needs a value"),
        ("genesis proof --state a --state=b", 2, "given twice"),
        ("genesis proof --salt s", 2, "--salt needs --document"),
        ("genesis proof --fingerprint 12", 2, "--fingerprint: "),
        (&format!("{fingerprint} --document d"), 2, "not both"),
        (&fingerprint, 1, "this proof has no fingerprint"),
        ("proof genesis", 3, "proof holds no genesis"),
        ("genesis genesis", 1, "genesis holds no proof"),
        ("genesis proof --epochs proof", 1, "holds no record of epochs"),
        ("genesis proof --document proof --salt proof", 3, "holds no salt"),
        ("genesis proof --document missing", 3, "cannot read missing"),
        ("genesis missing proof", 3, "proof: verified"),
        ("genesis genesis missing", 1, "cannot read missing"),
        ("genesis .", 3, "cannot read ."),
    ] {
        world.says(line, code, part);
    }
}

#[test]
fn a_proof_can_be_formatted_freely_but_has_no_further_field() {
    let world = World::new();
    let proof = serde_json::to_value(world.block(header(USER, 7), &[0, 1])).unwrap();
    fs::write(world.path("proof"), proof.to_string().replace("votes", "v\\u006ftes")).unwrap();
    let said: Value = serde_json::from_str(&world.says("genesis proof --json", 0, "")).unwrap();
    assert_eq!([&said["verified"], &said["kind"]], [&json!(true), &json!("block")]);
    assert_eq!(said["proved"], proof["block"]["header"]);

    let foreign = "has fields that are not part of a proof";
    for (place, part) in [
        ("", "holds no proof"),
        ("/block", "holds no proof"),
        ("/block/header", foreign),
        ("/block/certificate/votes/1", foreign),
        ("/block/certificate/successions/0/next", foreign),
    ] {
        let mut changed = proof.clone();
        changed.pointer_mut(place).unwrap()["paid\nverified"] = json!(true);
        world.write("proof", &changed);
        assert_eq!(world.says("genesis proof", 1, part).lines().count(), 1);
        world.says("genesis proof --json", 1, "{\"file\":\"proof\",\"verified\":false,\"error\":");
    }
}

#[test]
fn a_file_beyond_the_limit_is_refused() {
    let world = World::new();
    let mut text = serde_json::to_vec(&world.block(header(USER, 7), &[0])).unwrap();
    text.resize(usize::try_from(FILE_BYTES_MAX + 1).unwrap(), b' ');
    fs::write(world.path("proof"), text).unwrap();
    world.says("genesis proof", 1, "has more than 16777216 bytes");
}
