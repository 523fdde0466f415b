//! Renews a machine's certificates with new keys, which never leave it.
//!
//! `deploy renew` makes the keys beside those in use, `deploy certify` issues their certificates, and
//! `deploy join` puts both in place. Each of them can be repeated.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use serde_json::json;
use tributary_transport::{Credentials, CredentialsError, Identity};

use super::bundle::Bundle;
use super::create::Files;
use super::files::{CA, Holder, Issuer, MACHINE, Request, write_json};
use super::init::signing_request_of;
use super::new_ca;
use crate::admin::owner::Owner;
use crate::cluster::files::{PUBLIC_MODE, read, replace};
use crate::cluster::layout::Layout;
use crate::exit::tell;
use crate::output::{Format, Rows, print};

#[derive(Debug, Args)]
pub struct RenewArguments {
    /// The request's file. By default NAME.json.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub struct CertifyArguments {
    /// The requests of `deploy renew`.
    #[arg(required = true, value_name = "REQUEST")]
    requests: Vec<PathBuf>,
    #[command(flatten)]
    files: Files,
}

pub fn request(layout: &Layout, arguments: &RenewArguments) -> Result<()> {
    let root = layout.root();
    ensure!(
        root.join(MACHINE).exists() && layout.genesis().exists(),
        "{} has not joined a cluster by `deploy join`, so this command cannot renew its certificates",
        root.display()
    );
    let holders = Holder::ALL.into_iter().filter(|it| root.join(it.certificate()).exists());
    let asked = holders.map(|holder| Ok((holder, signing_request_of(&next_key(root, holder))?)));
    let signing_requests = asked.collect::<Result<_>>()?;
    let request = Request { signing_requests, ..Request::load(&root.join(MACHINE))? };
    let out = arguments.out.clone().unwrap_or_else(|| format!("{}.json", request.name).into());
    write_json(&out, &request)?;
    tell(&format!("Take {} to the CA's machine, for `deploy certify`.", out.display()));
    Ok(())
}

/// Needs no running cluster, so it also works after certificates have ended.
pub fn certify(layout: &Layout, arguments: &CertifyArguments, format: Format) -> Result<()> {
    let issuer = Issuer::load(arguments.files.ca.clone().unwrap_or_else(|| layout.ca()))?;
    let mut bundle = Bundle::of_machine(layout, issuer.authority.certificate_pem().to_owned())?;
    let (mut rows, mut documents) = (Rows::new(&["request", "identity"]), Vec::new());
    for path in &arguments.requests {
        let (request, file) = (Request::load(path)?, path.display().to_string());
        let machine = &request.name;
        ensure!(!bundle.certificates.contains_key(machine), "two requests are of {machine}");
        for &holder in request.signing_requests.keys() {
            let name = request.name_of(holder);
            let Some(role) = bundle.role_of(&request, holder) else {
                tell(&format!("warning: {name} is not in the topology, and gets no certificate."));
                continue;
            };
            bundle.certify(&issuer, &request, holder, role)?;
            let identity = Identity { role, name }.to_string();
            documents.push(json!({ "request": file, "identity": identity }));
            rows.push(vec![file.clone(), identity]);
        }
        ensure!(
            bundle.certificates.contains_key(machine),
            "the topology has no process of {machine}"
        );
    }
    write_json(&arguments.files.out, &bundle)?;
    tell(&format!("Take {} to these machines, for `deploy join`.", arguments.files.out.display()));
    print(format, &rows, &documents)
}

/// A bundle's certificates for this machine's new keys.
#[derive(Default)]
pub struct Renewed<'a> {
    certificates: Vec<(Holder, &'a str)>,
    /// A CA that this machine lacks.
    cas: Option<&'a str>,
}

/// The certificates must be of a CA that this machine trusts already, or that the charter has for them.
pub async fn find<'a>(root: &Path, bundle: &'a Bundle) -> Result<Renewed<'a>> {
    let (mut found, mut of_new_ca) = (Renewed::default(), Vec::new());
    for holder in Holder::ALL.into_iter().filter(|holder| next_key(root, *holder).exists()) {
        let request = Request::load(&root.join(MACHINE))?;
        let issued = bundle.certificates.get(&request.name).and_then(|all| all.get(&holder));
        let Some(issued) = issued else { continue };
        let (ca, name) = (read(&root.join(CA))?, request.name_of(holder));
        let key = read(&next_key(root, holder))?;
        let credentials = match Credentials::from_pem(&ca, issued, &key) {
            Err(CredentialsError::OtherAuthority { .. }) => {
                Credentials::from_pem(&bundle.ca, issued, &key)
                    .inspect(|it| of_new_ca.push(it.clone()))
            }
            known => known,
        };
        let credentials = credentials.with_context(|| {
            format!("{name} cannot use the bundle (check the clock, {CA}, and the request in it)")
        })?;
        let identity = credentials.identity();
        let is_own =
            identity.name == name && Some(identity.role) == bundle.role_of(&request, holder);
        ensure!(is_own, "the bundle's certificate for {name} is that of {identity}");
        found.certificates.push((holder, issued.as_str()));
    }
    if !of_new_ca.is_empty() {
        new_ca::check(root, bundle, &of_new_ca).await?;
        found.cas = Some(&bundle.ca);
    }
    Ok(found)
}

/// The key comes last. While it has its first name, a repeated command finds the certificate again.
pub fn install(root: &Path, found: &Renewed<'_>) -> Result<()> {
    if let Some(cas) = &found.cas {
        replace(&root.join(CA), &format!("{}\n{cas}", read(&root.join(CA))?), PUBLIC_MODE)?;
        tell(&format!("{CA} now has the new CA too."));
    }
    for (holder, certificate) in &found.certificates {
        let (new, used) = (next_key(root, *holder), root.join(holder.key()));
        Owner::of(&used).map(|owner| owner.give(&new)).transpose()?;
        replace(&root.join(holder.certificate()), certificate, PUBLIC_MODE)?;
        tributary_files::rename(&new, &used)
            .with_context(|| format!("cannot write {}", used.display()))?;
        tell(&format!("{} is renewed.", holder.certificate()));
    }
    Ok(())
}

fn next_key(root: &Path, holder: Holder) -> PathBuf {
    root.join(format!("{}.next.key.pem", holder.stem()))
}
