<sdnList xmlns="urn:any"><publshInformation><Publish_Date>09/07/2026</Publish_Date></publshInformation>
<sdnEntry><uid>7007</uid><firstName>Igor</firstName><lastName>Vorontal</lastName><sdnType>Individual</sdnType>
<programList><program>TEST</program></programList><akaList><aka><lastName>Bo Lind</lastName></aka>
<aka><category>weak</category><lastName>Big Gosha</lastName></aka></akaList>
<dateOfBirthList><dateOfBirthItem><dateOfBirth>1960</dateOfBirth></dateOfBirthItem></dateOfBirthList></sdnEntry></sdnList>
