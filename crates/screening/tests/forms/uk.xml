<Designations><DateGenerated>07/09/2026</DateGenerated><Designation><UniqueID>TST7007</UniqueID><Names><Name><Name6>Bo Lind</Name6></Name>
<Name><Name6>Gosha</Name6><AliasStrength>Low quality a.k.a</AliasStrength></Name>
<Name><Name1>Igor</Name1><Name6>Vorontal</Name6><NameType>Primary Name</NameType></Name></Names>
<RegimeName>TEST</RegimeName><IndividualEntityShip>Individual</IndividualEntityShip>
<IndividualDetails><Individual><DOBs><DOB>dd/mm/1960</DOB></DOBs></Individual></IndividualDetails></Designation></Designations>
